/** Text and files that leave the page. */
import { tell } from "./notices.ts";

export function copy(text: string, what: string): void {
  // Browsers have no clipboard for pages that come without TLS from another machine.
  if (isSecureContext) {
    navigator.clipboard.writeText(text).then(
      () => tell(`${what} copied`),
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
