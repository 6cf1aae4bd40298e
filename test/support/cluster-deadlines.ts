/**
 * Deadlines for tests of real clusters. On an overloaded machine a healthy process stalls for
 * seconds, which the defaults take for a failure.
 */

/** For connectNats() and its like. */
export const patient = { timeoutMs: 10_000 } as const;

/** For a test in which no leader is killed or paused: a hand-over does not wait for the lease. */
const steadyLease = "30s";
export const steadyFlags: readonly string[] = flagsWith(steadyLease);
export const steadyEnvironment = {
  CRONOS_CLUSTER_LEASE: steadyLease,
  CRONOS_CLUSTER_TIMEOUT: `${patient.timeoutMs}ms`,
};

/** Each failover waits for the lease, so it is only as long as a stall may be. */
export const failoverFlags: readonly string[] = flagsWith("8s");

function flagsWith(lease: string): string[] {
  const timeout = `--cluster-timeout=${patient.timeoutMs}ms`;
  return [`--cluster-lease=${lease}`, timeout, "--cluster-align-timeout=2m"];
}
