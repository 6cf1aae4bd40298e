/**
 * Checks whether non-Unicode text is Windows-1252. Bytes do not identify their code page, so it is
 * accepted only if it gives plausible words: Western languages have few consecutive non-ASCII
 * letters, and no symbols inside words.
 */
import { TextDecoder } from "node:util";
import { CronosError } from "../../base/errors.ts";
import { formatCellForMessage } from "./conversions.ts";

const impossible = /[\x80-\x9f]|Ã[\xa0-\xbf]|â€/;
const implausible = /[^\0-\x7f]{4}|^[À-ÿ]{2,3}$|\p{Ll}[À-ÞŠŒŽŸ]|[ƒ†‡ˆ‰˜¤¨¯¸]|[£¥±³¹¼¾‚„]\p{L}/u;
/** The text is rejected if at least one in this many non-ASCII words is implausible. */
const WORDS_PER_IMPLAUSIBLE = 4;
const suggested = ["windows-1250", "windows-1251", "shift_jis", "gbk", "big5", "euc-kr"];

/**
 * Checks `text`, which is `bytes` decoded as Windows-1252. Returns its first non-ASCII word, or
 * throws if the text is implausible.
 */
export function checkPlausibleWindows1252(text: string, bytes: Buffer): string | undefined {
  const found = text.matchAll(/[A-Za-z\x80-\uffff]+/g);
  const words = [...found].filter(([word]) => /[^\0-\x7f]/.test(word));
  const odd = words.filter(([word]) => implausible.test(word));
  const isOdd = odd.length * WORDS_PER_IMPLAUSIBLE >= words.length;
  const wrong = words.find(([word]) => impossible.test(word)) ?? (isOdd ? odd[0] : undefined);
  if (wrong === undefined) return words[0]?.[0];
  // Use the text offsets as byte offsets, because each byte is one character in Windows-1252.
  const word = bytes.subarray(wrong.index, wrong.index + wrong[0].length);
  const readings = suggested.flatMap((name) => {
    const reading = new TextDecoder(name).decode(word);
    return /[\ufffd\p{Cc}\p{Co}]/u.test(reading)
      ? []
      : [`${name} (${formatCellForMessage(reading)})`];
  });
  const what = `The input is not UTF-8, and Windows-1252 gives ${formatCellForMessage(wrong[0])}`;
  const examples = [...readings, "windows-1252"].join(", ");
  throw new CronosError("INVALID_ARGUMENT", `${what}: set --encoding, for example to ${examples}`);
}
