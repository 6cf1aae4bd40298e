import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { completionScripts } from "./completion-scripts.ts";

test("the bash script passes whole words, and quotes its completions", () => {
  const script = `${completionScripts.bash}
    cronosdb() { printf '%s\\n' "\${@: -1} $#" 'mail:$(date)'; }
    COMP_LINE='cronosdb show --server db:8080 a\\ b mail:e'
    COMP_POINT=\${#COMP_LINE}
    _cronosdb cronosdb e :
    printf '%s\\n' "\${COMPREPLY[@]}"`;
  assert.equal(String(execFileSync("bash", ["-c", script])), "e\\ 7\n\\$\\(date\\)\n");
});
