/** The values that one column or JSON key can have. */
export interface LabelSet<Name extends string = string> {
  /** In lower case, such as `node state`. */
  readonly title: string;
  /** Where the labels appear. Completes "Shown in". */
  readonly shownIn: string;
  /** One or two sentences for each label: its meaning and, if the user has to act, what to do. */
  readonly labels: Readonly<Record<Name, string>>;
}
