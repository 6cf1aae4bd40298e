/** Formats a CSV cell the way `cronosdb export` writes it and `cronosdb import` reads it. */
import { addTextApostrophe } from "../transfer/cell-marks.ts";
import { quotedCell } from "../transfer/export-documents.ts";
import { safeText, escapeFormula } from "./safe-text.ts";

export function csvCell(text: string): string {
  return text === "" ? "" : quotedCell(escapeFormula(addTextApostrophe(safeText(text))));
}
