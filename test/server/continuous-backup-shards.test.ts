import { test } from "node:test";
import { loseCluster, loseContainer } from "../support/continuous-backup-scenarios.ts";

test("a new container with shards continues after a lost disk", (t) => loseContainer(t, "3"));
test("a sharded cluster's backup continues after a failover", (t) => loseCluster(t, "2"));
