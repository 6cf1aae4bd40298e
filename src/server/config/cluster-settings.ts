/** Declares the settings of a cluster node. declaration.ts includes them. */
import { natsSettings } from "./nats-settings.ts";
import { replicaSettings } from "./replica-settings.ts";
import { durationValidator, booleanValidator, pathValidator } from "./setting-checks.ts";
import { formatDuration } from "./units.ts";
import { defaultClusterTimeouts } from "../../cluster/deadlines.ts";
import type { SettingDeclaration } from "./setting.ts";

export const clusterSettings = {
  cluster: {
    form: "servers",
    default: "off",
    help: "NATS servers of the log that several nodes share: a:4222,b:4222,c:4222",
    check: pathValidator,
    mayHaveSecret: true,
  },
  ...natsSettings,
  ...replicaSettings,
  "advertise-host": {
    form: "host",
    default: "auto",
    help: "Host advertised to clients of this cluster node; auto: the listen address",
    check: pathValidator,
  },
  "cluster-lease": {
    form: "duration",
    default: formatDuration(defaultClusterTimeouts.leaseMs),
    help: "Lease of a cluster's leader: how long it may stall, and how long a failover waits",
    check: durationValidator(2_000, 600_000),
  },
  "cluster-timeout": {
    form: "duration",
    default: formatDuration(defaultClusterTimeouts.timeoutMs),
    help: "How long a NATS server or another node may take to answer a simple request",
    check: durationValidator(1_000, 60_000),
  },
  "cluster-align-timeout": {
    form: "duration",
    // The default is short, because Docker kills a container that takes more than 10 s to stop.
    default: "4s",
    help: "How long a stopping node reads the logs to bring its shards to the same point in time",
    check: durationValidator(1_000, 3_600_000),
  },
  "cluster-tls-ca": {
    form: "file",
    default: "off",
    help: "CA certificates (PEM) of the NATS servers, if the system does not know them",
    check: pathValidator,
  },
  "cluster-tls-cert": {
    form: "file",
    default: "off",
    help: "Certificate (PEM) that the NATS servers ask for; needs cluster-tls-key",
    check: pathValidator,
  },
  "cluster-tls-key": {
    form: "file",
    default: "off",
    help: "Private key (PEM) that belongs to cluster-tls-cert",
    check: pathValidator,
  },
  detach: {
    form: "",
    default: "false",
    help: "Run a cluster node's directory standalone; with cluster, first catch up from the log",
    check: booleanValidator,
  },
} as const satisfies Record<string, SettingDeclaration>;
