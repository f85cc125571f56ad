/** Runs the examples that can share the processor with other tests. */
import { hostImage } from '../../../examples/recursion/image.ts'
import { routerImage } from '../../images/router-image.ts'
import { examples, testExample, timedExamples } from './examples.ts'

await routerImage()
// The timed examples need this image, and nothing else runs while they do.
hostImage()

for (const name of examples) if (!timedExamples.includes(name)) testExample(name)
