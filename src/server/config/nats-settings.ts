/** The settings for the NATS account of a cluster: a part of declaration.ts. */
import * as z from "zod";
import { clusterNamePattern, defaultClusterName } from "../../log/jetstream/cluster-name.ts";

const expectedName = "lower-case letters, digits, '_' and '-', at most 32, a letter or digit first";
const expectedUrls = "off, or URLs such as http://a:8222, separated by commas";
const url = String.raw`https?://[^\s,@?#]+`;

export const natsSettings = {
  "cluster-name": {
    form: "name",
    default: defaultClusterName,
    help: "Name of the cluster; clusters on one NATS account need different names",
    check: z.string({ error: expectedName }).regex(clusterNamePattern, { error: expectedName }),
  },
  "cluster-monitor": {
    form: "urls",
    default: "off",
    help: "Monitoring ports of the NATS servers, to verify their settings: http://a:8222,…",
    check: z
      .string({ error: expectedUrls })
      .regex(new RegExp(`^(?:off|${url}(?:, *${url})*)$`), { error: expectedUrls }),
  },
} as const;
