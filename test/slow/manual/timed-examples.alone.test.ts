/** Runs the examples that need an idle computer. */
import { hostImage } from '../../../examples/recursion/image.ts'
import { routerImage } from '../../images/router-image.ts'
import { testExample, timedExamples } from './examples.ts'

await routerImage()
hostImage()

for (const name of timedExamples) testExample(name)
