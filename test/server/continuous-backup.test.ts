import { test } from "node:test";
import {
  loseCluster,
  loseContainer,
  outlastOutage,
} from "../support/continuous-backup-scenarios.ts";

test("a new container continues after kills and a lost disk", (t) => loseContainer(t, "1"));
test("an outage blocks no write, shows its age, and is never an empty database", outlastOutage);
test("a cluster's backup continues after a failover", (t) => loseCluster(t, "1"));
