// The sweep of stream commands over data that is only on disk: the shapes with many parts.

import t from 'tap'
import '../../support/slow-setup.js'
import { SHAPES } from './shapes.js'
import { sweepShapes } from './sweep.js'

sweepShapes(t, SHAPES.slice(6), true)
