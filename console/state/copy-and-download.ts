/** Copies text to the clipboard and saves files as downloads. */
import { showNotice } from "./notices.ts";

export function copyToClipboard(text: string, what: string): void {
  // The clipboard API is unavailable on pages served from another machine without TLS.
  if (isSecureContext) {
    navigator.clipboard.writeText(text).then(
      () => showNotice(`${what} copied`),
      () => prompt(what, text),
    );
  } else prompt(what, text);
}

export function download(name: string, parts: readonly BlobPart[]): void {
  const anchor = document.createElement("a");
  anchor.href = URL.createObjectURL(new Blob([...parts], { type: "application/octet-stream" }));
  anchor.download = name;
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), 60_000);
}
