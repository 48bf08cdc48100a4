// The entry point of the web console.

import { createRoot } from 'react-dom/client'
import 'uplot/dist/uPlot.min.css'
import { App } from './app.js'
import './styles.css'

createRoot(document.getElementById('root')!).render(<App />)
