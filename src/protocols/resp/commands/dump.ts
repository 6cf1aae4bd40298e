/** Implements DUMP and RESTORE, which serialize keys in Redis' RDB format. */
import { dumpKey } from "../../../models/keys/rdb/dump-key.ts";
import { restoreKey } from "../../../models/keys/rdb/restore-key.ts";
import type { RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  parseInt64At,
  parseIntegerAt,
  keyArgumentAt,
  slowReadFlags,
  upperCaseArgumentAt,
  slowWriteFlags,
} from "./arguments.ts";
import { expiryToUnixMs } from "./expiry-options.ts";
import { readInSlices, writeInSlices } from "../sliced-commands.ts";

export const dumpCommands = defineCommands(
  { group: "generic", since: "2.6.0", keys: firstKeyPositions },
  {
    dump: {
      arity: 2,
      flags: slowReadFlags,
      summary: "Returns the value of a key in the RDB format",
      run: (client, args, reply) => {
        return readInSlices(client, reply, function* (view, keys) {
          const payload = yield* dumpKey(view, keys, keyArgumentAt(args, 0));
          return (out) => out.bulkOrNull(payload);
        });
      },
    },
    restore: {
      arity: -4,
      flags: slowWriteFlags,
      summary: "Creates a key from a dump",
      run: restore,
    },
  },
);

function restore(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const options = optionsIn(args);
  const ttl = parseInt64At(args, 1);
  const now = client.session.ttlOrigin(client.session.now);
  if (ttl < 0n) throw new ReplyError("ERR Invalid TTL value, must be >= 0");
  const form = { unitMs: 1, absolute: options.has("ABSTTL") } as const;
  const request = {
    key: keyArgumentAt(args, 0),
    payload: argumentAt(args, 2),
    expiry: ttl === 0n ? 0 : expiryToUnixMs(ttl, { form, now, command: "restore" }),
    replace: options.has("REPLACE"),
  };
  return writeInSlices(
    client,
    { keys: [request.key], steps: (tx, keys) => restoreKey(tx, keys, request) },
    () => reply.ok(),
  );
}

/**
 * Parses RESTORE's options. IDLETIME and FREQ are only validated, because access times are not stored.
 */
function optionsIn(args: readonly Buffer[]): ReadonlySet<string> {
  const options = new Set<string>();
  for (let at = 3; at < args.length; at++) {
    const word = upperCaseArgumentAt(args, at);
    const hasValue = at + 1 < args.length;
    if (word === "IDLETIME" && hasValue && !options.has("FREQ")) {
      const seconds = parseIntegerAt(args, ++at);
      if (seconds < 0) throw new ReplyError("ERR Invalid IDLETIME value, must be >= 0");
    } else if (word === "FREQ" && hasValue && !options.has("IDLETIME")) {
      const frequency = parseIntegerAt(args, ++at);
      if (frequency < 0 || frequency > 255) {
        throw new ReplyError("ERR Invalid FREQ value, must be >= 0 and <= 255");
      }
    } else if (word !== "REPLACE" && word !== "ABSTTL") throw syntaxError();
    options.add(word);
  }
  return options;
}
