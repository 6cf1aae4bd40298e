/**
 * Generates names for subscriptions and ephemeral groups. They must be unguessable, because a
 * client that knows a member's name can replace that member.
 */
import type { Random } from "../../../ports/random.ts";

const NAME_BYTES = 15;

export function randomName(random: Random, kind: "subscription" | "ephemeral"): string {
  return `${kind}-${Buffer.from(random.bytes(NAME_BYTES)).toString("base64url")}`;
}
