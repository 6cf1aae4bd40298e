/** The tests of documents, with every bucket outside of shard 0. */
import { testSuites } from "../../support/layout-suites.ts";

testSuites("away");
