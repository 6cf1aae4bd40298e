/** Reruns the document tests with every bucket divided by _id. */
import { testSuites } from "../../support/layout-suites.ts";

testSuites("divided");
