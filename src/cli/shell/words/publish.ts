/** Implements the `publish` command. */
import { randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { addAbortSignal } from "node:stream";
import { systemErrorCode } from "../../../base/any-realm.ts";
import type { ParsedArguments } from "../arguments.ts";
import { printJsonOrSentence } from "../columns.ts";
import { usageError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { absoluteAndRelativeTime, sizeText } from "../human-readable.ts";
import type { CommandContext } from "../session.ts";
import { quoteToken } from "../tokens.ts";

/**
 * The server's payload limit. Checking it here avoids reading a huge file that was named by
 * mistake.
 */
const PAYLOAD_BYTES_MAX = 4 * 1024 * 1024;

interface Receipt {
  readonly at: number;
  readonly duplicate: boolean;
  readonly replaced?: string;
}

export async function publish(run: CommandContext, given: ParsedArguments): Promise<void> {
  const [topic, id = randomUUID()] = [given.required("topic"), given.text("id")];
  const payload = await readPayloadArgument(run, given);
  if (payload === undefined) {
    const example = `publish ${quoteToken(topic)} ${quoteToken(given.text("id") ?? "a1")} hello`;
    throw usageError(`PAYLOAD is missing, as in: ${example} (PUBLISH in capitals is for channels)`);
  }
  const receipt = await run.request<Receipt>({
    method: "POST",
    path: apiPath`topics/${topic}/events`,
    query: { replace: given.has("replace") || undefined },
    body: {
      id,
      at: given.number("at"),
      delayMs: given.number("in"),
      payloadBase64: payload.toString("base64"),
      meta: Object.fromEntries(given.tags),
      priority: given.number("priority"),
    },
  });
  const due = `due ${absoluteAndRelativeTime(receipt.at, run.zone)}`;
  const verb = receipt.replaced === undefined ? "Published" : "Replaced";
  const sentence = receipt.duplicate
    ? `${topic} has ${id} already, ${due}: nothing was stored`
    : `${verb} ${id} in ${topic}, ${due}`;
  await printJsonOrSentence(run, { topic, id, ...receipt }, sentence);
}

/** The payload that was typed, or the content of `file`. */
export async function readPayloadArgument(
  run: CommandContext,
  given: ParsedArguments,
): Promise<Buffer | undefined> {
  const file = given.text("file");
  return file === undefined ? given.bytes("payload") : payloadIn(run, file);
}

async function payloadIn({ session, signal }: CommandContext, file: string): Promise<Buffer> {
  if (file === "-" && session.isInputTaken) {
    throw usageError("Standard input has the commands of the shell: name a file");
  }
  const source = file === "-" ? session.machine.stdin : createReadStream(file);
  const parts: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const part of addAbortSignal(signal, source) as AsyncIterable<Buffer>) {
      parts.push(part);
      bytes += part.length;
      if (bytes > PAYLOAD_BYTES_MAX) break;
    }
  } catch (error) {
    throw usageError(`Cannot read ${file}: ${systemErrorCode(error) ?? String(error)}`);
  }
  if (bytes <= PAYLOAD_BYTES_MAX) return Buffer.concat(parts);
  throw usageError(
    `Invalid file ${file}: expected a payload of ${sizeText(PAYLOAD_BYTES_MAX)} at most`,
  );
}
