/**
 * Finds the NATS stream of a shard, or creates it. While the NATS servers elect a leader, of
 * JetStream or of this stream, they drop requests or reply that they are unavailable. The lookup
 * and the creation are both idempotent, so they are repeated until the election is over.
 */
import { JetStreamApiCodes, JetStreamApiError } from "@nats-io/jetstream";
import type { StreamAPI, StreamInfo } from "@nats-io/jetstream";
import { PermissionViolationError } from "@nats-io/transport-node";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { backoffMs, retry } from "../../ports/backoff.ts";
import type { Clock } from "../../ports/clock.ts";
import { checkStreamConfig, checkStreamSettings, requiredStreamConfig } from "./stream-config.ts";
import type { ShardStreamSettings } from "./stream-config.ts";

/** JetStream's error code for "JetStream system temporarily unavailable". */
const electingCode = 10008;
/** JetStream's error code for "stream name already in use with a different configuration". */
const nameInUseCode = 10058;
/** JetStream's error code for "account requires a stream config to have max bytes set". */
const limitRequiredCode = 10113;

/**
 * The timeout for opening. It covers two elections of up to 10 s: JetStream's and then the
 * stream's.
 */
const OPEN_MS_MAX = 30_000;
const RETRY_MS = 250;
/**
 * The timeout doubles with each attempt, so dropped requests are retried soon but slow servers get
 * time.
 */
const REQUEST_TIMEOUT = { firstMs: 1_000, maxMs: 4_000 };
/**
 * The timeout for creating a stream. The reply arrives only after the stream has elected a leader.
 */
const CREATE_MS_MAX = 15_000;

export interface EnsureStreamDependencies {
  readonly clock: Clock;
  /** Returns the JetStream stream API with a request timeout of `timeoutMs`. */
  readonly streams: (timeoutMs: number) => Promise<Pick<StreamAPI, "add" | "info">>;
  /** Called once if the servers reply that they have no leader. */
  readonly warn?: ((message: string) => void) | undefined;
}

type RequiredConfig = ReturnType<typeof requiredStreamConfig>;

interface WantedStream extends Pick<ShardStreamSettings, "bytesMax"> {
  readonly required: RequiredConfig;
}

/**
 * Creates the stream if it does not exist, and resolves with its creation time, which distinguishes
 * it from an earlier stream with the same name. Throws INVALID_ARGUMENT, listing the problems, if
 * its settings could lose records, and UNAVAILABLE if it cannot be created.
 */
export async function ensureStream(
  servers: EnsureStreamDependencies,
  settings: ShardStreamSettings,
): Promise<string> {
  checkStreamSettings(settings);
  const required = requiredStreamConfig(settings);
  const wanted = { required, bytesMax: settings.bytesMax };
  const { config, created } = await afterElections(servers, wanted).catch((error: unknown) => {
    const text = `Cannot open stream ${required.name}: ${String(error)}${adviceFor(error)}`;
    throw new CronosError("UNAVAILABLE", text, {
      cause: error,
      // `mayPass` tells callers whether a retry can help, which it cannot after a permission error.
      details: {
        stream: required.name,
        replicas: settings.replicas,
        mayPass: !isNatsPermissionError(error),
      },
    });
  });
  checkStreamConfig(config, required);
  return created;
}

function afterElections(
  servers: EnsureStreamDependencies,
  wanted: WantedStream,
): Promise<StreamInfo> {
  const { required } = wanted;
  const { clock, warn } = servers;
  let hasWarned = false;
  const isTransient = (error: unknown): boolean => {
    const isElecting = hasCode(error, electingCode);
    if (isElecting && !hasWarned) warn?.(`Waiting for stream ${required.name}: ${String(error)}`);
    hasWarned ||= isElecting;
    return isElecting || (isError(error) && error.name === "TimeoutError");
  };
  return retry(clock, { firstMs: RETRY_MS, forMs: OPEN_MS_MAX, isTransient }, (retries) =>
    findOrCreate(servers, wanted, backoffMs(REQUEST_TIMEOUT, retries)),
  );
}

async function findOrCreate(
  { streams }: EnsureStreamDependencies,
  { required, bytesMax }: WantedStream,
  askMs: number,
): Promise<StreamInfo> {
  const find = async (): Promise<StreamInfo> => (await streams(askMs)).info(required.name);
  try {
    return await find();
  } catch (error) {
    if (!isStreamMissing(error)) throw error;
  }
  try {
    const creating = await streams(CREATE_MS_MAX);
    return await creating.add(required).catch((error: unknown) => {
      if (bytesMax === undefined || !hasCode(error, limitRequiredCode)) throw error;
      return creating.add({ ...required, max_bytes: bytesMax });
    });
  } catch (error) {
    // Another process created the stream first. The caller validates its settings.
    if (hasCode(error, nameInUseCode)) return await find();
    throw error;
  }
}

const lessStorage =
  "allow JetStream more storage, or lower --cluster-max-bytes if the account requires limits";

/** Advice for operators, by JetStream error code. */
const advice: ReadonlyMap<number, string> = new Map([
  [10005, "the copies need as many servers with JetStream: are all of them running?"],
  [10074, "the servers need a `cluster` block, each with the routes to the others"],
  [10002, lessStorage],
  [10047, lessStorage],
  [10122, lessStorage],
]);

function adviceFor(error: unknown): string {
  // Match the error by name, because the NATS package does not export its class.
  const isOff = isError(error) && error.name === "JetStreamNotEnabled";
  const text = isOff
    ? "add a `jetstream` block to the configuration of every server"
    : error instanceof JetStreamApiError && advice.get(error.code);
  return text ? `: ${text}` : "";
}

export function isNatsPermissionError(error: unknown): boolean {
  // The NATS client sometimes wraps a request's error, so check the cause as well.
  const cause = isError(error) ? error.cause : undefined;
  return [error, cause].some((each) => each instanceof PermissionViolationError);
}

export function isStreamMissing(error: unknown): boolean {
  return hasCode(error, JetStreamApiCodes.StreamNotFound);
}

/** Returns the message about missing streams that appears in the server's log and status. */
export function missingStreamsMessage(streams: readonly string[]): string {
  return (
    `The NATS servers no longer have stream ${streams.join(", ")}: it was deleted, or they have ` +
    'lost their files. Keep all data directories, and see "The log is lost" in ' +
    "docs/operations/cluster.md"
  );
}

function hasCode(error: unknown, code: number): boolean {
  return error instanceof JetStreamApiError && error.code === code;
}
