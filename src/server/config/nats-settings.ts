/** The settings for the NATS account of a cluster: a part of declaration.ts. */
import * as z from "zod";
import { clusterNamePattern, defaultClusterName } from "../../log/jetstream/cluster-name.ts";

const expectedName = "lower-case letters, digits, '_' and '-', at most 32, a letter or digit first";

export const natsSettings = {
  "cluster-name": {
    form: "name",
    default: defaultClusterName,
    help: "Name of the cluster; clusters on one NATS account need different names",
    check: z.string({ error: expectedName }).regex(clusterNamePattern, { error: expectedName }),
  },
} as const;
