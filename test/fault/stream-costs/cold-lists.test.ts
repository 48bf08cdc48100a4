// The sweep of stream commands over data that is only on disk: the shapes with long lists.

import t from 'tap'
import '../../support/slow-setup.js'
import { SHAPES } from './shapes.js'
import { sweepShapes } from './sweep.js'

sweepShapes(t, SHAPES.slice(0, 6), true)
