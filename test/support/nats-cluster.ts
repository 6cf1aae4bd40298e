/** A real JetStream cluster of three nats-server processes on 127.0.0.1. */
export {
  LocalNatsCluster as NatsCluster,
  natsVersion,
} from "../../src/cli/cluster/local-nats-cluster.ts";
export type { NatsTlsFiles, NatsUser } from "../../src/cli/cluster/local-nats-cluster.ts";
