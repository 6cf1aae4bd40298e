/**
 * Generates random Lua programs and library calls. They avoid unspecified behaviour: the order of
 * pairs(), the length of a table with holes, and addresses.
 */
import type { Random } from "../../src/ports/random.ts";

const words = (text: string): readonly string[] => text.trim().split(/\s+/);
const r = String.raw;

/** Each <NAME> expands to one of its alternatives. The first alternative ends the recursion. */
const grammar: Readonly<Record<string, readonly string[]>> = {
  VAR: words("a b c"),
  ATOM: words("a b c a b c 1 2 3 7 0.5 '2' t.x t[1] m n <ODD>"),
  ODD: words("nil true false 'x' t f t.y"),
  OP: words("+ - * + - / % .. == ~= < <= > >= and or and or"),
  EXP: [
    ...words("<ATOM> <ATOM> <ATOM> f(<LIST>) (f(<LIST>)) m(<LIST>) m[<EXP>] m:get(<LIST>) ..."),
    ...words("select('#',<LIST>) -(<EXP>) not(<VAR>) #(<ODD>) ({<LIST>})[2] ({k=1,<LIST>})[1]"),
    "<VAR> <OP> <EXP>",
    "(<EXP> <OP> <VAR>)",
    "(function(a, ...) <BLOCK> return <LIST> end)(<LIST>)",
  ],
  LIST: ["<EXP>", "<EXP>, <LIST>"],
  BLOCK: ["<STATEMENT>;", "<STATEMENT>;\n<BLOCK>"],
  STATEMENT: [
    "log(<LIST>)",
    "local <VAR> = <EXP>",
    "local a, b = <LIST>",
    "do local v = <EXP> later[#later + 1] = function() <VAR> = v return a, b, c end end",
    "t.x, t[1] = <LIST>",
    "m[<ATOM>] = <EXP>",
    "if <EXP> then <BLOCK> elseif <EXP> then <BLOCK> else <BLOCK> end",
    "for <VAR> = 2, 1, -1 do <BLOCK> if <EXP> then break end end",
    "for a, c in ipairs({<LIST>}) do <BLOCK> end",
    "do local i = 0 while i < 2 do i = i + 1; <BLOCK> end end",
    "repeat local done = true; <BLOCK> until done",
    "log(pcall(function(...) <BLOCK> return <LIST> end, <LIST>))",
  ],
  INT: words("1 0 2 3 -1 -2 5 -7 16 33 2.5 '2' nil"),
  NUM: words(`<INT> <DIGITS> -<DIGITS>.5 <DIGITS>.<DIGITS> <DIGITS>e<DIGIT><DIGIT> 1<DIGITS>/64
    1<DIGITS>e-<DIGIT> 2^53 2^31 -2^31-1 2^63 1e15 255 65536 -129 math.huge 5e-324`),
  DIGIT: words("5 0 1 2 7 9"),
  DIGITS: words("<DIGIT> <DIGIT><DIGITS> <DIGIT><DIGIT><DIGIT><DIGITS>"),
  CHAR: [...words(r`a a b B 1 0 . - ( ) ] % " / e x \000 \n \200 \127`), " "],
  TEXT: ["", "<CHAR><TEXT>", "<CHAR><CHAR><TEXT>", "<CHAR><CHAR><CHAR><TEXT>"],
  STR: ["'<TEXT>'"],
  ANY: words("<NUM> <STR> <STR> <INT> nil true false {} <ARRAY> cjson.null type"),
  ARRAY: words("{1} {} {3,1,2} {<STR>,<STR>,<DIGITS>}"),
  DATA: words("<ANY> <NUM> {<DATA>,<DATA>} {[<STR>]=<DATA>} {[<DIGIT><DIGIT>]=1} ('x'):rep(300)"),
  CLASS: words("a . . b %a %d %s %W %p %l %u %x %c %z %. [ab] [^a] [a-e1] [%d-] []] <CHAR>"),
  ITEM: words(`<CLASS> <CLASS>* <CLASS>+ <CLASS>- <CLASS>? (<ITEMS>) (<ITEMS>) () %b() %f[%w] %1
    <CLASS>* $ [`),
  ITEMS: ["<ITEM>", "<ITEM><ITEMS>"],
  PATTERN: words("'<ITEMS>' '<ITEMS>' '^<ITEMS>' <STR>"),
  REPLACEMENT: words("<STR> '%0%1' '%2' {a=1,b=true} show <ANY>"),
  FLAG: ["", "", "-", "+", " ", "#", "0"],
  SIZE: ["", "", "9", ".0", ".1", ".3", "12.5", ".14", ".17", ".30"],
  TYPE: words("d i u o x X c e E f f g g G s q y"),
  JSON: words(r`1 <DIGITS>.<DIGITS> -<DIGITS>e2 true null [] {} [<JSON>,<JSON>] {"a":<JSON>}
    {"a":<JSON>,"b":<JSON>} "\\<CHAR>" "\\u00e9\\n" "\\ud83d\\ude00" "\\ud83d" 0x1f -inf
    "<TEXT>" <JSON><CHAR> <CHAR><JSON>`),
  PACKED: words(r`\1 \14<DIGIT><PACKED> \129<PACKED><PACKED> \20<DIGIT><PACKED><PACKED> \161a \255
    \21<DIGIT><PACKED> \19<DIGIT> \146<PACKED><PACKED> \203abcdefgh \207\255bcdefgh \220\0\1\1`),
  FIELD: words("b B h H i I l L T i3 I2 f d x s c2 > < !4 ! y"),
  LAYOUT: ["'<FIELD><FIELD><FIELD>'"],
  MATH: words("abs ceil floor sqrt fmod modf frexp max min deg rad"),
  BIT: words("tobit bnot band bor bxor lshift rshift arshift rol ror bswap"),
  SIMPLE: words(`type tonumber rawequal rawget select assert string.len string.upper string.lower
    string.reverse string.char string.sub table.getn table.maxn math.floor redis.sha1hex
    redis.status_reply setmetatable ipairs`),
  CALL: words(`<SIMPLE>() <SIMPLE>(<ANY>) <SIMPLE>(<ANY>,<ANY>) tonumber(<STR>,<INT>)
    tonumber('<NUM>') tostring(<NUM>) unpack(<ARRAY>,<INT>,<INT>) redis.call('echo',<NUM>)
    string.sub(<STR>,<INT>,<INT>) (<STR>):byte(<INT>,<INT>) (<STR>):rep(<INT>)
    string.find(<STR>,<PATTERN>,<INT>) string.match(<STR>,<PATTERN>) all(<STR>,<PATTERN>)
    string.gsub(<STR>,<PATTERN>,<REPLACEMENT>) string.gsub(<STR>,<PATTERN>,'-',<INT>)
    string.format('%<FLAG><FLAG><SIZE><TYPE>',<NUM>) string.format('a%%%<SIZE><TYPE>b',<ANY>)
    table.concat(<ARRAY>,<STR>,<INT>,<INT>) after(table.insert,<ARRAY>,<INT>,1)
    after(table.remove,<ARRAY>,<INT>) after(table.sort,{<DIGITS>,<DIGITS>,<DIGITS>,<DIGITS>})
    math.<MATH>(<NUM>,<NUM>) math.ldexp(<DIGITS>,<INT>) bit.<BIT>(<NUM>,<NUM>)
    bit.tohex(<NUM>,<INT>) math.randomseed(<DIGITS>),math.random(<INT>,<INT>)
    cjson.encode(<DATA>) cjson.decode('<JSON>') cmsgpack.pack(<DATA>) cmsgpack.unpack('<PACKED>')
    cmsgpack.unpack(cmsgpack.pack(<DATA>,<DATA>)) cmsgpack.unpack_one('<PACKED>',<DIGIT>)
    struct.pack(<LAYOUT>,<NUM>,<NUM>,<ANY>) struct.size(<LAYOUT>)
    struct.unpack(<LAYOUT>,'<TEXT><TEXT><TEXT>',<DIGIT>)`),
  RESULT: words(`<ANY> {<RESULT>,<RESULT>} {ok=<STR>} {err='a'} {double=<NUM>} {map={a=<RESULT>}}
    {set={a=1}} {big_number='12'} {verbatim_string={format='md',string=<STR>}}
    redis.pcall(<COMMAND>) redis.call(<COMMAND>) show(redis.pcall(<COMMAND>)) error('x',<DIGIT>)`),
  COMMAND: words(`'get','s' 'set','s',<NUM> 'incr','s' 'del','s','h' 'hset','h','f',<STR> 'get','h'
    'hgetall','h' 'mget','s','h' 'get' 'multi' 'unknown' 'ttl','h' 'echo',<ANY>`),
  VERSION: ["2", "3"],
};

const programStart = `
  local a, b, c, t, lines, later, meta = 1, 2, 3, {4, x = 5}, {}, {}, {}
  local function log(...) lines[#lines + 1] = show(...) end
  local function f(x, ...) return ..., x end
  for name in ('add sub mul unm concat eq lt call index newindex'):gmatch('%a+') do
    meta['__' .. name] = function(x, y) log(name, type(x), type(y)) return #name end
  end
  local m, n = setmetatable({get = f}, meta), setmetatable({}, meta)`;

const callStart = `
  local function after(f, t, ...) return t, f(t, ...) end
  local function all(s, p)
    local found = {} for a, b in s:gmatch(p) do found[#found + 1] = {a, b} end return found
  end`;

function expand(random: Random, form: string, depth = 9): string {
  return form.replaceAll(/<([A-Z]+)>/g, (_, name: string) => {
    const forms = grammar[name] ?? [];
    const isRecursive = forms.some((each) => each.includes("<")) && name !== "ATOM";
    const chosen = forms[depth <= 0 && isRecursive ? 0 : random.below(forms.length)];
    return expand(random, chosen ?? "", depth - 1);
  });
}

export function randomProgram(random: Random): string {
  const body = expand(random, "log(pcall(function(...) <BLOCK> <BLOCK> end, 8, 9))", 7);
  return `${programStart} ${body} for _, g in ipairs(later) do log(g()) end return lines`;
}

export function randomLibraryCall(random: Random): string {
  return `${callStart}\nreturn ${expand(random, "<CALL>")}`;
}

/** Returns a script that exercises the conversion between RESP replies and Lua values. */
export function randomConversion(random: Random): string {
  return expand(random, "redis.setresp(<VERSION>)\nreturn <RESULT>");
}
