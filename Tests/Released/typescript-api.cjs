// Compiles a program that uses each public declaration of a released TypeScript client against the current client.
// Prints the errors as JSON, by the names of the declarations.
//
// usage: node typescript-api.cjs TYPESCRIPT RELEASED CURRENT
//
// TYPESCRIPT is the compiler's package. The others are folders of declarations. In memory, each public declaration of
// the release gets the prefix `Released`, and its name then means the current declaration. So a break is reported where
// it is, and not in every type that refers to it.

const path = require("node:path");

const [compiler, released, current] = process.argv.slice(2).map(each => path.resolve(each));
const ts = require(compiler);

const OPTIONS = {
  strict: true,
  target: ts.ScriptTarget.ES2022,
  moduleResolution: ts.ModuleResolutionKind.NodeJs,
  types: [],
};

const original = ts.createProgram([`${released}/index.d.ts`], OPTIONS);
const checker = original.getTypeChecker();

const angled = parts => parts.length > 0 ? `<${parts.join(", ")}>` : "";
const typeArguments = node => angled((node.typeParameters ?? []).map(each => each.name.text));
const typeParameters = (...nodes) =>
    angled(nodes.flatMap(node => node.typeParameters ?? [])
               .map(each => each.name.text + (each.constraint ? ` extends ${each.constraint.getText()}` : "")));
const hasModifier = (node, flags) => (ts.getCombinedModifierFlags(node) & flags) !== 0;

/** Calls a function with its required arguments, and with all of them. */
function calls(callee, node, result, owner = {}, receiver = []) {
  return [node.parameters.filter(each => !each.questionToken), node.parameters]
      .map(parameters => {
        const names = parameters.map((each, index) => `${each.dotDotDotToken ? "..." : ""}a${index}`);
        const declared = parameters.map((each, index) => `${names[index]}: ${each.type.getText()}`);
        const head = `${typeParameters(owner, node)}(${[...receiver, ...declared]}): ${result}`;
        const explicit = result === "void" ? callee : callee + typeArguments(node);
        return `(function ${head} { return ${explicit}(${names}); });`;
      })
      .join("\n");
}

function* classUses(node, name) {
  const type = name + typeArguments(node);
  const reading = (result, value) => `(function ${typeParameters(node)}(it: ${type}): ${result} { return ${value}; });`;
  for (const base of node.heritageClauses ?? []) yield [name, reading(base.types[0].getText(), "it")];
  for (const member of node.members) {
    const key = member.name?.getText() ?? "constructor";
    if (hasModifier(member, ts.ModifierFlags.NonPublicAccessibilityModifier) || key.startsWith("#")) continue;
    const access = (hasModifier(member, ts.ModifierFlags.Static) ? name : "it") + (key[0] === "[" ? key : `.${key}`);
    const result = member.type?.getText() ?? "unknown";
    if (ts.isConstructorDeclaration(member)) {
      yield [`${name}.${key}`, calls(`new ${type}`, member, type, node)];
    } else if (ts.isMethodDeclaration(member)) {
      yield [`${name}.${key}`, calls(access, member, result, node, [`it: ${type}`])];
    } else {
      yield [`${name}.${key}`, reading(member.questionToken ? `(${result})|undefined` : result, access)];
    }
  }
}

/** Programs only build options and requests, and only read responses. They may do both with any other type. */
function* typeUses(node, name) {
  const file = path.basename(node.getSourceFile().fileName);
  const now = name + typeArguments(node);
  const then = `Released${now}`;
  const use = (from, to, value) => `(function ${typeParameters(node)}(it: ${from}): ${to} { return ${value}; });`;
  const type = checker.getTypeAtLocation(node);
  const isRead = file !== "requests.d.ts" && !name.endsWith("Options");
  // A release can add values to a set of fixed strings, such as the error codes.
  const canGrow = type => type.isUnion() && type.types.every(each => each.isStringLiteral());
  if (file !== "responses.d.ts" || canGrow(type)) yield [`${name} (built)`, use(then, now, "it")];
  if (ts.isTypeAliasDeclaration(node)) {
    if (isRead && !canGrow(type)) yield [`${name} (read)`, use(now, then, "it")];
    return;
  }
  for (const property of type.getProperties()) {
    const key = `[${JSON.stringify(property.name)}]`;
    const isOpen = canGrow(checker.getTypeOfSymbolAtLocation(property, node).getNonNullableType());
    const [from, to] = isRead && !isOpen ? [now, then] : [then, now];
    yield [`${name}.${property.name}`, use(from, to + key, `it${key}`)];
  }
}

function* usesOf(node) {
  const name = node.name.text;
  yield [name, `import {${name}} from ${JSON.stringify(`${current}/index.js`)}; export {${name}};`];
  if (ts.isClassDeclaration(node)) {
    yield* classUses(node, name);
  } else if (ts.isFunctionDeclaration(node)) {
    yield [name, calls(name, node, node.type.getText())];
  } else if (ts.isVariableDeclaration(node)) {
    yield [name, `((): typeof Released${name} => ${name});`];
  } else {
    yield* typeUses(node, name);
  }
}

/** Returns the module's new text, and the position at which each use starts, in descending order. */
function rewrite(file, declarations) {
  let {text} = file;
  const own = declarations.filter(node => node.getSourceFile() === file).sort((a, b) => b.pos - a.pos);
  for (const {name} of own) text = `${text.slice(0, name.getStart())}Released${text.slice(name.getStart())}`;
  const uses = [];
  for (const [label, code] of own.flatMap(node => [...usesOf(node)])) {
    uses.unshift({label, start: text.length});
    text += `${code}\n`;
  }
  return {text, uses};
}

const index = checker.getSymbolAtLocation(original.getSourceFile(`${released}/index.d.ts`));
const declarations = checker.getExportsOfModule(index).map(
    symbol => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol).declarations[0]);
const modules = new Map(original.getSourceFiles()
                            .filter(file => file.fileName.startsWith(`${released}/`))
                            .map(file => [file.fileName.replace(/\.d\.ts$/, ".ts"), rewrite(file, declarations)]));

const host = ts.createCompilerHost(OPTIONS);
host.fileExists = name => modules.has(name) || ts.sys.fileExists(name);
host.readFile = name => modules.get(name)?.text ?? ts.sys.readFile(name);
const program = ts.createProgram([...modules.keys()], OPTIONS, host);

const errors = {};
for (const [name, {uses}] of modules) {
  const file = program.getSourceFile(name);
  for (const error of [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)]) {
    const label = uses.find(use => use.start <= error.start)?.label ?? path.relative(released, name);
    errors[label] = ts.flattenDiagnosticMessageText(error.messageText, "\n");
  }
}
console.log(JSON.stringify(errors, undefined, 2));
