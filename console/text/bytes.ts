/**
 * Converts and formats binary data, which the API sends as a string if it is UTF-8, else as base64.
 */

export type Bytes = string | { readonly base64: string };

export function bytesOf(value: Bytes): Uint8Array<ArrayBuffer> {
  if (typeof value === "string") return new TextEncoder().encode(value);
  return Uint8Array.from(atob(value.base64), (each) => each.charCodeAt(0));
}

export function payloadOf(event: {
  readonly payload?: string | undefined;
  readonly payloadBase64?: string | undefined;
}): Bytes {
  return event.payloadBase64 === undefined
    ? (event.payload ?? "")
    : { base64: event.payloadBase64 };
}

/** Formats bytes on one line, with \xNN for unprintable bytes, as redis-cli does. */
export function escapeBytes(value: Bytes): string {
  const [text, hidden] =
    typeof value === "string" ? [value, /[\p{Cc}\\]/gu] : [atob(value.base64), /[^ -[\]-~]/g];
  return text.replaceAll(hidden, (each) => {
    const bytes = typeof value === "string" ? [...bytesOf(each)] : [each.charCodeAt(0)];
    return each === "\\" ? "\\\\" : bytes.map((byte) => `\\x${hex(byte)}`).join("");
  });
}

/** Parses the output of escapeBytes() back into bytes. */
export function unescapeBytes(text: string): Bytes {
  const parts = text.split(/(\\\\|\\x[\da-f]{2})/i).map((part, at) => {
    if (at % 2 === 0) return [...bytesOf(part)];
    return [part === "\\\\" ? 0x5c : Number.parseInt(part.slice(2), 16)];
  });
  const bytes = Uint8Array.from(parts.flat());
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return { base64: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) };
  }
}

export function hexDump(bytes: Uint8Array): string {
  const lines = Array.from({ length: Math.ceil(bytes.length / 16) }, (_, line) => {
    const row = [...bytes.subarray(line * 16, line * 16 + 16)];
    const text = String.fromCharCode(...row).replaceAll(/[^ -~]/g, ".");
    const offset = (line * 16).toString(16).padStart(6, "0");
    return `${offset}  ${row.map(hex).join(" ").padEnd(47)}  ${text}`;
  });
  return lines.join("\n");
}

function hex(byte: number): string {
  return byte.toString(16).padStart(2, "0");
}
