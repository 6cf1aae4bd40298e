/** Implements the `publish` command. */
import { randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { addAbortSignal } from "node:stream";
import { systemErrorCode } from "../../../base/any-realm.ts";
import type { Arguments } from "../arguments.ts";
import { printOutcome } from "../columns.ts";
import { wrongUse } from "../failures.ts";
import { apiPath } from "../http-link.ts";
import { momentText, sizeText } from "../people-text.ts";
import type { Run } from "../session.ts";
import { typedAs } from "../tokens.ts";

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

export async function publish(run: Run, given: Arguments): Promise<void> {
  const [topic, id = randomUUID()] = [given.needed("topic"), given.text("id")];
  const payload = await givenPayload(run, given);
  if (payload === undefined) {
    const example = `publish ${typedAs(topic)} ${typedAs(given.text("id") ?? "a1")} hello`;
    throw wrongUse(`PAYLOAD is missing, as in: ${example} (PUBLISH in capitals is for channels)`);
  }
  const receipt = await run.ask<Receipt>({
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
  const due = `due ${momentText(receipt.at, run.zone)}`;
  const verb = receipt.replaced === undefined ? "Published" : "Replaced";
  const sentence = receipt.duplicate
    ? `${topic} has ${id} already, ${due}: nothing was stored`
    : `${verb} ${id} in ${topic}, ${due}`;
  await printOutcome(run, { topic, id, ...receipt }, sentence);
}

/** The payload that was typed, or the content of `file`. */
export async function givenPayload(run: Run, given: Arguments): Promise<Buffer | undefined> {
  const file = given.text("file");
  return file === undefined ? given.bytes("payload") : payloadIn(run, file);
}

async function payloadIn({ session, signal }: Run, file: string): Promise<Buffer> {
  if (file === "-" && session.isInputTaken) {
    throw wrongUse("Standard input has the commands of the shell: name a file");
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
    throw wrongUse(`Cannot read ${file}: ${systemErrorCode(error) ?? String(error)}`);
  }
  if (bytes <= PAYLOAD_BYTES_MAX) return Buffer.concat(parts);
  throw wrongUse(
    `Invalid file ${file}: expected a payload of ${sizeText(PAYLOAD_BYTES_MAX)} at most`,
  );
}
