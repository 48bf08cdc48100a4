// A test file imports this module if its cases share a costly setup or build on each other. All its cases are then
// slow, and the quick run does not load the file.

import { markAllCasesSlow } from './case-selection.js'
import './own-process.js'

markAllCasesSlow()
