// Edits the document of test_typed_document.py, and prints the result as JavaScript reads it.

import {Hub} from "../../../clients/typescript/dist/index.js";

const sheet = await new Hub(process.argv[2]).swarm().join("typescript").state.copy("sheet");
sheet.edit(({value}) => {
  const id = crypto.randomUUID();
  value.cards[id] = {id, due: new Date().toISOString(), color: "red"};
  value.hours.docs += 1;
});
await sheet.close();
console.log(JSON.stringify(Object.values(sheet.value.cards).map(({due}) => Date.parse(due))));
