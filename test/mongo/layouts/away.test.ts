/** Reruns the document tests with every bucket on a shard other than 0. */
import { runSuitesWithLayout } from "../../support/layout-suites.ts";

runSuitesWithLayout("away");
