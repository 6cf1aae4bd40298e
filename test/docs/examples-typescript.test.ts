/** The examples of the docs in TypeScript do what they say. */
import { testExamples } from "./examples.ts";

testExamples({ ofTypeScript: true });
