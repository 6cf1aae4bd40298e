/** The form field for a value. Values that a text area would alter are edited in escaped form. */
import type { Form } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { escaped, unescaped } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";

export function valueField(old: Bytes = "") {
  const plain = typeof old === "string" && !/(?![\n\t])\p{Cc}/u.test(old) ? old : undefined;
  const hint = plain === undefined ? String.raw`\xNN is a byte, \\ a backslash` : undefined;
  return {
    field: (
      <Field label="Value" name="value" rows={8} initial={plain ?? escaped(old)} hint={hint} />
    ),
    valueOf: (form: Form): Bytes =>
      plain === undefined ? unescaped(form("value")) : form("value"),
  };
}
