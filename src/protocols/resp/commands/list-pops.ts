/** Implements the commands that pop or move list elements, including their blocking forms. */
import type { Key } from "../../../base/key.ts";
import { keyTypeCodes } from "../../../models/keys/header.ts";
import { moveElement, popElements, popElementsInSteps } from "../../../models/keys/lists/lists.ts";
import type { ListEnd } from "../../../models/keys/lists/lists.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { arityError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { keySpecForNumKeysArgument } from "../command-keys.ts";
import { bulksReply, writeAndReplyInSlices } from "../sliced-commands.ts";
import {
  defineCommands,
  firstKeyPositions,
  firstTwoKeyPositions,
  isKeyword,
  keyArgumentAt,
  keyArgumentsFrom,
  fastRemoveFlags,
  slowWriteFlags,
} from "./arguments.ts";
import { clientMayBlock, replyOrBlock, parseBlockTimeoutAt } from "./blocking.ts";
import { parsePopCount } from "./member-arguments.ts";
import { multiPopHandler } from "./multi-pop.ts";
import type { MultiPop } from "./multi-pop.ts";

const type = keyTypeCodes.list;
const plainPop = { arity: -2, flags: fastRemoveFlags, keys: firstKeyPositions, since: "1.0.0" };
const blockingPop = {
  arity: -3,
  flags: ["write", "noscript", "blocking"],
  keys: { first: 1, last: -2, step: 1 },
  since: "2.0.0",
} as const;
const plainMove = { flags: slowWriteFlags, keys: firstTwoKeyPositions };
const blockingMove = { ...plainMove, flags: [...slowWriteFlags, "noscript", "blocking"] } as const;

const multiPop: MultiPop<ListEnd> = {
  type,
  endAt,
  *pop(tx, keys, request) {
    const values = yield* popElementsInSteps(tx, keys, request);
    return values && bulksReply(values);
  },
};

export const listPopCommands = defineCommands(
  { group: "list" },
  {
    lpop: { ...plainPop, summary: "Removes and returns the first elements", run: pop("left") },
    rpop: { ...plainPop, summary: "Removes and returns the last elements", run: pop("right") },
    blpop: { ...blockingPop, summary: "LPOP that waits for one of the lists", run: bpop("left") },
    brpop: { ...blockingPop, summary: "RPOP that waits for one of the lists", run: bpop("right") },
    lmove: {
      ...plainMove,
      arity: 5,
      since: "6.2.0",
      summary: "Moves an element from one list to another and returns it",
      run: lmove,
    },
    rpoplpush: {
      ...plainMove,
      arity: 3,
      since: "1.2.0",
      summary: "The old form of LMOVE RIGHT LEFT",
      run: lmove,
    },
    blmove: {
      ...blockingMove,
      arity: 6,
      since: "6.2.0",
      summary: "LMOVE that waits for an element",
      run: blmove,
    },
    brpoplpush: {
      ...blockingMove,
      arity: 4,
      since: "2.2.0",
      summary: "The old form of BLMOVE RIGHT LEFT",
      run: blmove,
    },
    lmpop: {
      arity: -4,
      flags: ["write", "movablekeys"],
      ...keySpecForNumKeysArgument(1),
      since: "7.0.0",
      summary: "Removes and returns elements of the first list that exists",
      run: multiPopHandler(multiPop, { isBlocking: false }),
    },
    blmpop: {
      arity: -5,
      flags: ["write", "blocking", "movablekeys"],
      ...keySpecForNumKeysArgument(2),
      since: "7.0.0",
      summary: "LMPOP that waits for one of the lists",
      run: multiPopHandler(multiPop, { isBlocking: true }),
    },
  },
);

interface Popped {
  readonly key: Key;
  readonly values: readonly Uint8Array[];
}

function popFrom(
  { session }: RespClient,
  request: { readonly key: Key; readonly end: ListEnd; readonly count: number },
): Popped | undefined {
  const at = session.keys();
  const values = session.write((tx) => popElements(tx, at, request));
  return values && { key: request.key, values };
}

function pop(end: ListEnd): CommandHandler {
  return (client, args, reply) => {
    if (args.length > 2) throw arityError(end === "left" ? "lpop" : "rpop");
    const request = { key: keyArgumentAt(args, 0), end, count: parsePopCount(args) };
    if (args.length === 1) return reply.bulkOrNull(popFrom(client, request)?.values[0]);
    return writeAndReplyInSlices(client, reply, {
      keys: [request.key],
      *steps(tx, keys) {
        const values = yield* popElementsInSteps(tx, keys, request);
        return values === undefined ? (out) => out.nullArray() : bulksReply(values);
      },
    });
  };
}

function bpop(end: ListEnd): CommandHandler {
  return (client, args, reply) => {
    return replyOrBlock(client, args, {
      keys: keyArgumentsFrom(args.slice(0, -1), 0),
      type,
      timeoutMs: parseBlockTimeoutAt(args, args.length - 1),
      attempt: (key) => popFrom(client, { key, end, count: 1 }),
      answer: (popped) => {
        if (popped === undefined) return reply.nullArray();
        reply.array(2);
        reply.binary(popped.key);
        reply.bulkOrNull(popped.values[0]);
      },
    });
  };
}

/**
 * Returns a function that performs the move. RPOPLPUSH and BRPOPLPUSH have no direction arguments.
 */
function moving({ session }: RespClient, args: readonly Buffer[]): () => Uint8Array | undefined {
  const from = args.length < 4 ? "right" : endAt(args, 2);
  const to = args.length < 4 ? "left" : endAt(args, 3);
  const move = { source: keyArgumentAt(args, 0), destination: keyArgumentAt(args, 1), from, to };
  return () => {
    const at = session.keys();
    return session.write((tx) => moveElement(tx, at, move));
  };
}

function lmove(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  reply.bulkOrNull(moving(client, args)());
}

function blmove(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const waits = clientMayBlock(client);
  return replyOrBlock(client, args, {
    keys: [keyArgumentAt(args, 0)],
    type,
    attempt: moving(client, args),
    timeoutMs: parseBlockTimeoutAt(args, args.length - 1),
    answer: (value) => (value === undefined && waits ? reply.nullArray() : reply.bulkOrNull(value)),
  });
}

function endAt(args: readonly Buffer[], at: number): ListEnd {
  if (isKeyword(args[at], "LEFT")) return "left";
  if (isKeyword(args[at], "RIGHT")) return "right";
  throw syntaxError();
}
