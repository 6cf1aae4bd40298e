/** The examples of the docs for a shell and in Python do what they say. */
import { testExamples } from "./examples.ts";

testExamples({ ofTypeScript: false });
