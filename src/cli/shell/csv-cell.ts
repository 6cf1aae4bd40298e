/** Formats a CSV cell the way `cronosdb export` writes it and `cronosdb import` reads it. */
import { addTextApostrophe } from "../transfer/text-apostrophe.ts";
import { quoteCellIfNeeded } from "../transfer/export-documents.ts";
import { escapeTerminalText, escapeFormula } from "./safe-text.ts";

export function csvCell(text: string): string {
  return text === ""
    ? ""
    : quoteCellIfNeeded(escapeFormula(addTextApostrophe(escapeTerminalText(text))));
}
