// The sweep of stream commands over data in memory.

import t from 'tap'
import '../../support/slow-setup.js'
import { SHAPES } from './shapes.js'
import { sweepShapes } from './sweep.js'

sweepShapes(t, SHAPES, false)
