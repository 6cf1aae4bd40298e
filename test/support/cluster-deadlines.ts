/**
 * Long timeouts for tests of real clusters. On an overloaded machine a healthy process can stall
 * for seconds, which the default timeouts would treat as a failure.
 */

/** Options with a long timeout, for connectNatsCluster() and similar functions. */
export const longTimeoutOptions = { timeoutMs: 10_000 } as const;

/** The lease in tests that never kill or pause a leader. A handover does not wait for it. */
const steadyLease = "30s";
export const longLeaseFlags: readonly string[] = flagsWith(steadyLease);
export const longLeaseEnvironment = {
  CRONOS_CLUSTER_LEASE: steadyLease,
  CRONOS_CLUSTER_TIMEOUT: `${longTimeoutOptions.timeoutMs}ms`,
};

/** Flags for failover tests. Each failover waits for the lease, so it only just covers a stall. */
export const failoverFlags: readonly string[] = flagsWith("8s");

function flagsWith(lease: string): string[] {
  const timeout = `--cluster-timeout=${longTimeoutOptions.timeoutMs}ms`;
  return [`--cluster-lease=${lease}`, timeout, "--cluster-align-timeout=2m"];
}
