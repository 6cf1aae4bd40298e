/** Formats a CSV cell the way `cronosdb export` writes it and `cronosdb import` reads it. */
import { escapeSpreadsheetText } from "../transfer/spreadsheet-escape.ts";
import { quoteCellIfNeeded } from "../transfer/export-documents.ts";
import { escapeTerminalText, escapeFormula } from "./safe-text.ts";

export function csvCell(text: string): string {
  return text === ""
    ? ""
    : quoteCellIfNeeded(escapeFormula(escapeSpreadsheetText(escapeTerminalText(text))));
}
