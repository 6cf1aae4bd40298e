/** Names that cannot be guessed: a client that knows one can replace its member. */
import type { Random } from "../../../ports/random.ts";

const NAME_BYTES = 15;

export function newName(random: Random, kind: "subscription" | "ephemeral"): string {
  return `${kind}-${Buffer.from(random.bytes(NAME_BYTES)).toString("base64url")}`;
}
