/** Lua programs and their expected results, which test/conformance verifies on redis-server. */
const r = String.raw;

export type LuaCase = readonly [source: string, shown: string];

/** Defines show(...), which prints values with sorted keys, all digits and one kind of NaN. */
export const showFunction = `
  local function one(v, depth)
    if type(v) == 'number' then return v ~= v and 'nan' or string.format('%.17g', v) end
    if type(v) == 'function' or depth > 4 then return type(v) end
    if type(v) ~= 'table' then return tostring(v) end
    local parts = {}
    for k, x in pairs(v) do parts[#parts + 1] = one(k, depth + 1) .. '=' .. one(x, depth + 1) end
    table.sort(parts)
    return '{' .. table.concat(parts, ',') .. '}'
  end
  local function show(...)
    local parts = {}
    for i = 1, select('#', ...) do parts[i] = one(select(i, ...), 0) end
    return table.concat(parts, ' ')
  end `.replaceAll(/\s+/g, " ");

/** Wraps `source` in a script that returns its results or its error as text. */
export function withPrintedResults(source: string): string {
  return `${showFunction} return show(select(2, pcall(function(...) ${source}\nend)))`;
}

export const languageCases: readonly LuaCase[] = [
  ["return 10 / 2 .. '', 2^53 .. '', -7 % 3, '0x10' + ' 1e1 '", "5 9.007199254741e+15 2 26"],
  ["return 'end'", "end"],
  ["while true do break; end return 1;", "1"],
  [r`return '\65\x\'', [==[` + "\r\na]]\r\nb]==]", "Ax' a]]\nb"],
  ["local function f() return 1, 2 end return {f(), f()}, (f() --)\n)", "{1=1,2=1,3=2} 1"],
  ["local function f(...) return select('#', (...)), select('#', ...) end return f()", "1 0"],
  ["local t = {} for i = 1, 2 do t[i] = function() return i end end return t[1](), t[2]()", "1 2"],
  ["local function f(n) return function() n = n + 1 return n end end return f(1)()", "2"],
  ["local function f(n) if n == 0 then return 0 end return f(n - 1) end return f(3e4)", "0"],
  ["local i, t = 1, {} i, t[i] = 2, 3 return i, t", "2 {1=3}"],
  ["local n = 0 repeat local m = n n = n + 1 until m > 1 return n", "3"],
  ["local t = {n = 1} function t:add(m) return self.n + m end return t:add(2)", "3"],
  ["local t = {1, 2, a = 3} for k in pairs(t) do t[k] = nil end return next(t), #t", "nil 0"],
  ["local t = {} t[3] = 3 t[2] = 2 t[1] = 1 return #t, #{1, nil, 3}", "3 3"],
  ["return ({}).constructor, ('').length, {__proto__ = 1}", "nil nil {__proto__=1}"],
  ["local t = setmetatable({}, {__index = {a = 1}, __call = type}) return t.a, t()", "1 table"],
  ["local u = {} setmetatable({}, {__newindex = u}).a = 1 return u", "{a=1}"],
  ["local t = {}\nreturn t.a.b", "user_script:2: attempt to index field 'a' (a nil value)"],
  ["local t = {} t[nil] =\n1", "user_script:2: table index is nil"],
  ["return 1 < '2'", "user_script:1: attempt to compare number with string"],
  ["local function f() error('x', 2) end\nf()", "user_script:2: x"],
  ["return loadstring('return +')", `nil [string "return +"]:1: unexpected symbol near '+'`],
  ["return loadstring('@', '=x')", "nil x:1: unexpected symbol near '@'"],
  ["return loadstring('return ...')(1, 2)", "1 2"],
];

export const libraryCases: readonly LuaCase[] = [
  ["a = 1", "user_script:1: Attempt to modify a readonly table"],
  ["rawset(string, 'len', 1)", "Attempt to modify a readonly table"],
  ["table.insert(_G, 1)", "Attempt to modify a readonly table"],
  ["return io", "user_script:1: Script attempted to access nonexistent global variable 'io'"],
  ["return select('#', unpack({}, 1, 7000)), tonumber('z', 36), tonumber('')", "7000 35 nil"],
  ["return xpcall(function() error({1}) end, unpack)", "false 1"],
  ["return ('a:b(c(d))'):match('^(%w+):().-(%b())$')", "a 3 (c(d))"],
  ["return ('one two'):gsub('%f[%a].', string.upper)", "One Two 2"],
  ["return ('abc'):gsub('b*', '<%0>')", "<>a<b><>c<> 4"],
  ["return ('%.0f %.2f %5s %#x %g'):format(2.5, 0.125, 'a', 255, 1e-5)", "2 0.12     a 0xff 1e-05"],
  ["local t = {3, 1, 2} table.sort(t) table.insert(t, 1, 0) return table.concat(t)", "0123"],
  ["local t = {1, 3, 2} table.sort(t, function(a, b) return a > b end) return unpack(t)", "3 2 1"],
  ["math.randomseed(0) return math.random() .. '', math.random(100)", "0.17082803611217 75"],
  ["return bit.band(-1, 2^32 + 5), bit.tohex(-2), bit.ror(1, 1)", "5 fffffffe -2147483648"],
  ["return struct.unpack('>hBc0s', struct.pack('>hBc0s', -2, 1, 'a', 'b'))", "-2 a b 7"],
  ["return cmsgpack.unpack(cmsgpack.pack({a = {2^40}}, -0.5))", "{a={1=1099511627776}} -0.5"],
  ["return cjson.encode({1, {a = '/'}, {}, cjson.null})", r`[1,{"a":"\/"},{},null]`],
  [r`return cjson.decode('{"a":["\\u00e9", 1e2]}')`, "{a={1=\u00c3\u00a9,2=100}}"],
  ["cjson.decode('[1,]')", "user_script:1: Expected value but found T_ARR_END at character 4"],
];
