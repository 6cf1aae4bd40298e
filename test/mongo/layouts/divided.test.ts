/** Reruns the document tests with every bucket divided by _id. */
import { runSuitesWithLayout } from "../../support/layout-suites.ts";

runSuitesWithLayout("divided");
