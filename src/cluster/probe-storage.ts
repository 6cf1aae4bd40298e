/**
 * Estimates the unused part of `max_file_store` on the fullest server of a NATS cluster, for nodes
 * without a monitoring port. No request returns that value, yet the servers must not reach the
 * limit: full servers neither elect a leader nor replicate a purge until it is raised.
 *
 * So the node requests a stream with more copies than there are servers. The request fails, and its
 * error shows whether a server also lacks the space for the stream's `max_bytes`.
 */
import { JetStreamApiError } from "@nats-io/jetstream";
import type { StreamAPI } from "@nats-io/jetstream";
import { isNatsPermissionError } from "../log/jetstream/ensure-stream.ts";

/** JetStream's error code for "no suitable peers for placement". */
const noPeersCode = 10005;
/** JetStream's error code for "system temporarily unavailable". */
const electingCode = 10008;
/** The highest number of copies that JetStream allows. */
const REPLICAS = 5;
const BYTES_MIN = 1024 * 1024;
/**
 * The binary search for the amount of free space ends when its bounds differ by no more than this
 * factor.
 */
const PRECISION = 1.1;

export interface BrokerStorageProbeOptions {
  readonly streams: Pick<StreamAPI, "add" | "delete">;
  /** The name of the stream that the probe requests. */
  readonly name: string;
  readonly subject: string;
}

/**
 * Returns the estimated free space, or Infinity if `enoughBytes` fit. Returns undefined if probing
 * does not work, because there are five or more servers, or because a permission or an account
 * limit rejects the request first. Rejects if the servers do not respond.
 */
export async function probeBrokerFreeBytes(
  probe: BrokerStorageProbeOptions,
  enoughBytes: number,
): Promise<number | undefined> {
  // Probe the smallest size first. The request to create a stream is meant to fail, but if it
  // succeeds, the stream reserves that much storage.
  const hasSome = await fits(probe, BYTES_MIN);
  if (hasSome !== true) return hasSome === false ? 0 : undefined;
  const hasEnough = await fits(probe, enoughBytes);
  if (hasEnough !== false) return hasEnough ? Infinity : undefined;
  let low = BYTES_MIN;
  let high = enoughBytes;
  while (high > low * PRECISION) {
    const middle = Math.round(Math.sqrt(low * high));
    if (await fits(probe, middle)) low = middle;
    else high = middle;
  }
  return low;
}

async function fits(probe: BrokerStorageProbeOptions, bytes: number): Promise<boolean | undefined> {
  const { streams, name, subject } = probe;
  try {
    await streams.add({ name, subjects: [subject], num_replicas: REPLICAS, max_bytes: bytes });
  } catch (error) {
    if (isNatsPermissionError(error)) return undefined;
    if (!(error instanceof JetStreamApiError) || error.code === electingCode) throw error;
    return error.code === noPeersCode ? !error.message.includes("insufficient storage") : undefined;
  }
  // Delete the stream that the probe has created. Ignore a failure, because an empty stream is
  // harmless.
  await streams.delete(name).catch(() => undefined);
  return undefined;
}
