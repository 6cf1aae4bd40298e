/**
 * Declares the settings for the replicas of a cluster's shards. cluster-settings.ts includes them.
 */
import * as z from "zod";
import { parseReplicaCount, REPLICAS_MAX, REPLICAS_MIN } from "../../cluster/assignment.ts";
import { durationValidator, validatorFromParser } from "./setting-checks.ts";

const expectedZone = "off, or 1 to 64 letters, digits, '.', '_' and '-'";
const YEAR_MS = 365 * 86_400_000;

export const replicaSettings = {
  replicas: {
    form: "count",
    default: "last",
    help: "Nodes that store each shard of a new cluster, or all; last: unchanged, at first all",
    check: validatorFromParser(
      (text) => (text === "last" ? text : parseReplicaCount(text)),
      `a number from ${REPLICAS_MIN} to ${REPLICAS_MAX}, all or last`,
    ),
  },
  zone: {
    form: "name",
    default: "off",
    help: "Rack or data center of this node; a shard's replicas go to different zones",
    check: z.string({ error: expectedZone }).regex(/^[\w.-]{1,64}$/, { error: expectedZone }),
  },
  "cluster-replace-after": {
    form: "duration",
    default: "10m",
    help: "With --replicas: how long a node or NATS server may be down before it is replaced",
    check: durationValidator(5_000, YEAR_MS),
  },
} as const;
