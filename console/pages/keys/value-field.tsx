/** The form field for a value. Values that a text area would alter are edited in escaped form. */
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { escapeBytes, unescapeBytes } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";

export function valueField(old: Bytes = "") {
  const plain = typeof old === "string" && !/(?![\n\t])\p{Cc}/u.test(old) ? old : undefined;
  const hint = plain === undefined ? String.raw`\xNN is a byte, \\ a backslash` : undefined;
  return {
    field: (
      <Field label="Value" name="value" rows={8} initial={plain ?? escapeBytes(old)} hint={hint} />
    ),
    valueOf: (form: FormValueGetter): Bytes =>
      plain === undefined ? unescapeBytes(form("value")) : form("value"),
  };
}
