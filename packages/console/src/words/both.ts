/** A text in both languages. The Chinese one must have the English one's type, so that neither can be forgotten. */
export interface Both<Text> {
  readonly en: Text;
  readonly zh: Text;
}

export function both<Text>(en: Text, zh: NoInfer<Text>): Both<Text> {
  return { en, zh };
}
