/** Declares the settings for a cluster's NATS account. cluster-settings.ts includes them. */
import * as z from "zod";
import { clusterNamePattern, defaultClusterName } from "../../log/jetstream/cluster-name.ts";
import { LOG_RETAINED_BYTES_MAX } from "../../shard/flusher.ts";
import { booleanValidator, pathValidator, sizeValidator } from "./setting-checks.ts";
import { formatSize } from "./units.ts";

const expectedName = "lower-case letters, digits, '_' and '-', at most 32, a letter or digit first";
const expectedUrls = "off, or URLs such as http://a:8222, separated by commas";
const url = String.raw`https?://[^\s,@?#]+`;
/**
 * The default size limit of a shard's stream: twice the log that the leader keeps for an absent
 * node.
 */
export const defaultLogBytesMax = 2 * LOG_RETAINED_BYTES_MAX;

/** Validates a key file's path. Paths appear in messages, so a key given by mistake is rejected. */
const keyFile = pathValidator.refine((text) => !/SU[A-Z2-7]{56}/.test(text), {
  error: "the path of a file, not its content",
});

export const natsSettings = {
  "cluster-name": {
    form: "name",
    default: defaultClusterName,
    help: "Name of the cluster; clusters on one NATS account need different names",
    check: z.string({ error: expectedName }).regex(clusterNamePattern, { error: expectedName }),
  },
  "cluster-creds": {
    form: "file",
    default: "off",
    help: "Creds file of the NATS user, with its JWT and seed",
    check: keyFile,
    mayHaveSecret: true,
  },
  "cluster-nkey": {
    form: "file",
    default: "off",
    help: "File with the nkey seed of the NATS user",
    check: keyFile,
    mayHaveSecret: true,
  },
  "cluster-tls-first": {
    form: "",
    default: "false",
    help: "Begin connections to NATS with the TLS handshake, for servers with handshake_first",
    check: booleanValidator,
  },
  "cluster-max-bytes": {
    form: "size",
    default: formatSize(defaultLogBytesMax),
    help: "Limit of each shard's new stream, used only if the NATS account has max_bytes_required",
    check: sizeValidator(2 ** 26, 2 ** 44),
  },
  "cluster-monitor": {
    form: "urls",
    default: "off",
    help: "Monitoring ports of the NATS servers, to verify their settings: http://a:8222,…",
    check: z
      .string({ error: expectedUrls })
      .regex(new RegExp(`^(?:off|${url}(?:, *${url})*)$`), { error: expectedUrls }),
    mayHaveSecret: true,
  },
} as const;
