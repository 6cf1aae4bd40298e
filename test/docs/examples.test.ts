/** Runs the shell and Python examples in the docs and checks their output. */
import { testExamples } from "./examples.ts";

testExamples({ ofTypeScript: false });
