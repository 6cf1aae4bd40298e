import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import { mongoCodeOf } from "../../mql-error.ts";
import { compileWhereScript } from "./compile-script.ts";

const document = parseExtendedDocument(`{
  "a": 3, "b": {"$numberLong": "3"}, "text": "Bob", "empty": "", "none": null, "tags": ["x", "y"],
  "owner": {"name": "Bob", "age": 7.5}, "at": {"$date": "2020-03-04T05:06:07Z"},
  "_id": {"$oid": "0123456789abcdef01234567"}, "same": {"$oid": "0123456789abcdef01234567"}
}`);

function matches(script: string): boolean {
  return compileWhereScript(script, 100)(document);
}

const trueScripts = [
  "this.text && this.text === this.owner.name",
  "function() {\n  return (this.a && this.a === this.b);\n}",
  "return obj.a * 2 + 1 == 7;",
  "this['tags'].length > 1 && this.tags[1] == 'y'",
  "this.missing === undefined && this.none == undefined && this.none !== undefined",
  "(this.missing || 5) > 4 ? !this.empty : false",
  "this.a - 1 - 1 === 1 && -this.a < 0 && 7 % 4 == this.a",
  "'3' == this.a && '3' !== this.a",
  "this.text + this.a === 'Bob3'",
  '/^b/i.test(this.text) && this.text.toLowerCase().startsWith("bo")',
  "['x', 'z'].includes(this.tags[0]) // a comment",
  "this.at.getFullYear() === 2020 && this.at < 1e13",
  "this._id.str === '0123456789abcdef01234567' && this._id !== this.same",
  "typeof this.a === 'number' && typeof this.missing == 'undefined'",
  "true || this.missing.name",
];

const falseScripts = [
  "this.missing < 1 || this.missing >= 1",
  "function() { this.a; }",
  "this.empty || this.none || 0 || NaN",
  "this.owner === 'Bob' || this.a > 'x'",
];

test("$where reads documents as JavaScript does", () => {
  for (const script of trueScripts) assert.equal(matches(script), true, script);
  for (const script of falseScripts) assert.equal(matches(script), false, script);
});

test("$where rejects scripts that are not expressions or cannot be evaluated", () => {
  const deep = `${"(".repeat(60)}1${")".repeat(60)}`;
  const scripts = ["", "this.a;this.b", "while (true) {}", "process.exit()", "this.a = 1", deep];
  for (const script of [...scripts, `"${"x".repeat(10_000)}"`]) {
    assert.throws(
      () => compileWhereScript(script, 0),
      (error) => mongoCodeOf(error) === 139,
      script,
    );
  }
  const message = 'TypeError: can\'t access property "name" of undefined';
  assert.throws(() => matches("this.missing.name"), { message });
  assert.throws(() => matches("this.text.constructor('x')"), /knows no method constructor/);
});

test("sleep() in $where uses up one time budget for all documents", () => {
  const run = compileWhereScript("sleep(40) || true", 100);
  assert.deepEqual([run(document), run(document)], [true, true]);
  assert.throws(() => run(document), { message: "operation exceeded time limit" });
});
