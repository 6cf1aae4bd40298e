/**
 * Builds the Redis commands that write a key. The chunks of a large key must be passed in order.
 */
import { keyToBytes, KEY_U48_MAX } from "../../base/key.ts";
import type { RdbValueElement } from "../../models/keys/rdb/value-elements.ts";
import { formatStreamId } from "../../models/keys/streams/stream-id.ts";
import type { RedisKeyWithValue } from "./redis-keys.ts";
import type { RespCommand } from "./pipelined-resp-client.ts";

const addCommandByKind: Readonly<Partial<Record<RdbValueElement["kind"], string>>> = {
  hash: "HSET",
  list: "RPUSH",
  set: "SADD",
  zset: "ZADD",
};

export class RedisWriteCommandBuilder {
  /** The consumer group that the following consumers and pending entries belong to. */
  #group: Buffer = Buffer.alloc(0);

  /**
   * Returns the commands for one chunk. Its elements are in one command or transaction, so a rate
   * limit rejects all or none.
   */
  build({ key, parts, expiresAt: given, isMore = false }: RedisKeyWithValue): RespCommand[] {
    const expiresAt = given === undefined ? undefined : Math.min(given, KEY_U48_MAX);
    const [first] = parts;
    if (first?.kind === "string") {
      return [["SET", key, first.value, ...(expiresAt === undefined ? [] : ["PXAT", expiresAt])]];
    }
    const commands: RespCommand[] = isMore ? [] : [["DEL", key]];
    const name = first && addCommandByKind[first.kind];
    if (name === undefined) {
      // No command creates an empty stream without a group, so add an entry and trim it.
      const isEmpty = first?.kind === "stream" && !isMore;
      commands.push(["MULTI"], ...(isEmpty ? [["XADD", key, "MAXLEN", 0, "0-1", "", ""]] : []));
      commands.push(...parts.map((part) => this.#streamCommand(key, part)), ["EXEC"]);
    } else commands.push([name, key, ...parts.flatMap(argumentsOf)]);
    return expiresAt === undefined ? commands : [...commands, ["PEXPIREAT", key, expiresAt]];
  }

  #streamCommand(key: Buffer, part: RdbValueElement): RespCommand {
    switch (part.kind) {
      case "stream": {
        const { lastId, entriesAdded, maxDeletedId } = part;
        const deleted = [
          "MAXDELETEDID",
          formatStreamId(maxDeletedId < lastId ? maxDeletedId : lastId),
        ];
        return ["XSETID", key, formatStreamId(lastId), "ENTRIESADDED", entriesAdded, ...deleted];
      }
      case "group": {
        this.#group = keyToBytes(part.name);
        const position = [formatStreamId(part.lastId), "ENTRIESREAD", part.entriesRead];
        return ["XGROUP", "CREATE", key, this.#group, ...position];
      }
      case "consumer":
        return ["XGROUP", "CREATECONSUMER", key, this.#group, keyToBytes(part.name)];
      case "pending": {
        const how = ["TIME", part.deliveredAt, "RETRYCOUNT", part.deliveries, "FORCE", "JUSTID"];
        return [
          "XCLAIM",
          key,
          this.#group,
          keyToBytes(part.consumer),
          0,
          formatStreamId(part.id),
          ...how,
        ];
      }
      default:
        return ["XADD", key, ...argumentsOf(part)];
    }
  }
}

function argumentsOf(part: RdbValueElement): RespCommand {
  if (part.kind === "entry") return [formatStreamId(part.id), ...part.fields];
  if (part.kind === "hash") return [part.name, part.value];
  if (part.kind === "zset") return [String(part.score).replace("Infinity", "inf"), part.value];
  return "value" in part ? [part.value] : [];
}
