/**
 * Signs webhook requests according to the Standard Webhooks specification (standardwebhooks.com),
 * so that its libraries can verify them.
 */
import { createHash, createHmac } from "node:crypto";
import { invalidFieldError } from "../../base/invalid-argument.ts";
import type { Random } from "../../ports/random.ts";

const PREFIX = "whsec_";
const SECRET_BYTES = { min: 24, max: 64 } as const;

export function generateWebhookSecret(random: Random): string {
  return PREFIX + Buffer.from(random.bytes(SECRET_BYTES.min)).toString("base64");
}

/** Throws INVALID_ARGUMENT for a malformed secret. The error does not include the secret. */
export function checkWebhookSecretFormat(secret: string): void {
  const key = keyOf(secret);
  const { min, max } = SECRET_BYTES;
  const isWritten = PREFIX + key.toString("base64") === secret;
  if (isWritten && key.length >= min && key.length <= max) return;
  throw invalidFieldError(
    "secret",
    undefined,
    `${PREFIX} and ${min} to ${max} random bytes in base64`,
  );
}

/** Returns an id that is the same for every attempt. It is a hash, so it is always header-safe. */
export function stableWebhookMessageId(names: readonly (string | number)[]): string {
  return `msg_${createHash("sha256").update(JSON.stringify(names)).digest("hex").slice(0, 32)}`;
}

export function buildSignatureHeaders(
  { id, now, body }: { readonly id: string; readonly now: number; readonly body: Buffer },
  secrets: readonly string[],
): Record<string, string> {
  const timestamp = String(Math.floor(now / 1000));
  const signatures = secrets.map((secret) => {
    const hmac = createHmac("sha256", keyOf(secret)).update(`${id}.${timestamp}.`).update(body);
    return `v1,${hmac.digest("base64")}`;
  });
  return {
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": signatures.join(" "),
  };
}

function keyOf(secret: string): Buffer {
  return Buffer.from(secret.slice(PREFIX.length), "base64");
}
