/** Reruns the document tests with every bucket on a shard other than 0. */
import { testSuites } from "../../support/layout-suites.ts";

testSuites("away");
