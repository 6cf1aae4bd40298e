/** The route that runs Redis commands over HTTP, for the console and the shell. */
import { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import type { CommandNameAndArguments } from "../../resp/connectionless-command-runner.ts";
import { decodeBase64Field } from "../event-json.ts";
import { jsonResponseSpec, defineRoute, defineRouteGroup } from "../route.ts";
import { anyJsonSchema, arraySchema, objectSchema } from "../schema.ts";

const WORDS_MAX = 10_000;
const BODY_BYTES_MAX = 32 * 1024 * 1024;

const runCommand = defineRoute({
  method: "POST",
  path: "/api/v1/command",
  // The HTTP request is exempt from limits, because each of its commands counts against them, as
  // over RESP.
  isUnlimited: true,
  summary: "Run a command of the Redis protocol, or a list of them as one transaction",
  bodyBytesMax: BODY_BYTES_MAX,
  body: objectSchema({
    command: arraySchema(anyJsonSchema(), {
      description: 'Arguments: strings, numbers or {"base64": "…"}. Or a list of such commands',
      minItems: 1,
      maxItems: WORDS_MAX,
    }),
  }),
  responses: {
    200: jsonResponseSpec(
      "The reply, or the list of them",
      objectSchema({
        reply: anyJsonSchema({
          description:
            'Bytes that are not UTF-8 are {"base64": "…"}, integers beyond 2^53 are strings, and ' +
            'the error of one command of a list is {"error": "…"}',
        }),
      }),
    ),
  },
  async handle({ body: { command }, address }, { commands, caller }) {
    if (commands === undefined) throw new CronosError("NOT_FOUND", "This server has no commands");
    const { account, namespace = globalNamespace.name } = caller ?? {};
    const whose = { account, namespace, address };
    const lone = await commands();
    const reply = Array.isArray(command[0])
      ? await lone.runAtomically(
          whose,
          command.map((each, at) => wordsOf(each, `body.command.${at}`)),
        )
      : await lone.run(whose, wordsOf(command, "body.command"));
    return {
      status: 200,
      body: `{"reply":${reply}}`,
      contentType: "application/json; charset=utf-8",
    };
  },
});

export const commandRoutes = defineRouteGroup("Commands", { runCommand });

function wordsOf(command: unknown, field: string): CommandNameAndArguments {
  const isList = Array.isArray(command) && command.length <= WORDS_MAX;
  const given: readonly unknown[] = isList ? command : [];
  const [name, ...args] = given.map((word, at) => bytesOf(word, `${field}.${at}`));
  if (name === undefined)
    throw invalidFieldError(field, command, `a list of 1 to ${WORDS_MAX} words`);
  return [name, ...args];
}

function bytesOf(word: unknown, field: string): Buffer {
  if (typeof word === "string" && word.isWellFormed()) return Buffer.from(word);
  // Accept only numbers in the safe integer range: JSON parsing may have rounded larger ones.
  if (typeof word === "number" && Math.abs(word) <= Number.MAX_SAFE_INTEGER) {
    return Buffer.from(String(word));
  }
  const { base64, ...others } = (typeof word === "object" ? { ...word } : {}) as Record<
    string,
    unknown
  >;
  if (typeof base64 === "string" && Object.keys(others).length === 0) {
    return decodeBase64Field(base64, `${field}.base64`);
  }
  throw invalidFieldError(field, word, 'a string, a number below 2^53 or {"base64": "…"}');
}
