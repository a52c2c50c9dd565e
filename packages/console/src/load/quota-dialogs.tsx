/** Adds, changes and deletes quota rules. A rule is an ordinary key, and is written only if it is still as it was shown. */

import { quotaKeyPrefix, quotaNameError, quotaRuleError } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { decodeText, encodeText } from "../basics/bytes.js";
import { useConsole, useWords } from "../context.js";
import type { Api, Unchanged } from "../gateway/api.js";
import { notDone } from "../gateway/write-error.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { isJson } from "../values/json-text.js";
import type { Words } from "../words.js";
import {
  type Amounts,
  exactAmount,
  isSize,
  kindOfRule,
  limitsOf,
  parseAmount,
  parseSubject,
  type Quota,
  type RuleKind,
  typedSubject,
} from "./quotas.js";

export interface EditQuotaProps {
  /** Undefined for a new rule. */
  readonly quota: Quota | undefined;
  readonly onClose: () => void;
}

export function EditQuota({ quota, onClose }: EditQuotaProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const rule = quota?.rule;
  const [kind, setKind] = useState<RuleKind>(rule === undefined ? "prefix" : kindOfRule(rule));
  const save = async (form: FormData): Promise<void> => {
    const name = quota?.name ?? textIn(form, "name");
    if (quotaNameError(name) !== undefined) throw notDone(words.quotaRefusals.name);
    const value = encodeText(JSON.stringify(ruleIn(form, kind, words)));
    const { key, modRevision } =
      quota === undefined ? { key: keyOf(name), modRevision: 0 } : await shown(api, quota, words);
    const result = await api.put({ key, value, lease: "0" }, { modRevision });
    // An earlier attempt whose response was lost may have written it.
    if (result.kind === "written" || result.current?.value === value) return;
    throw notDone(quota === undefined ? words.quotaRefusals.exists : words.quotaRefusals.changed);
  };
  return (
    <ActionDialog
      title={quota ? words.quotaNamed(quota.name) : words.addQuota}
      confirm={words.save}
      act={save}
      onClose={onClose}
    >
      {quota === undefined && (
        <label class="field">
          <span>{words.memberName}</span>
          <input name="name" required autocomplete="off" />
        </label>
      )}
      <fieldset class="ticks">
        <legend>{words.quotaTable.columns.subject}</legend>
        {(["prefix", "user"] as const).map((each) => (
          <label key={each} class="tick">
            <input type="radio" name="kind" checked={each === kind} onChange={() => setKind(each)} />
            {words.quotaKinds[each]}
          </label>
        ))}
      </fieldset>
      <label class="field">
        <span>{words.quotaSubjects[kind]}</span>
        <input
          name="subject"
          class="mono"
          defaultValue={rule && typedSubject(rule)}
          spellcheck={false}
          autocomplete="off"
        />
      </label>
      <LimitFields kind={kind} amounts={(rule ?? {}) as Amounts} />
      <p class="hint">{words.quotaEffects[kind]}</p>
      <label class="tick">
        <input type="checkbox" name="reportOnly" defaultChecked={rule?.reportOnly === true} />
        {words.reportOnly}
      </label>
    </ActionDialog>
  );
}

function LimitFields({ kind, amounts }: { readonly kind: RuleKind; readonly amounts: Amounts }): JSX.Element {
  const words = useWords();
  return (
    <div class="quota-limits">
      {limitsOf[kind].map((limit) => {
        const amount = amounts[limit];
        return (
          <label key={limit} class="field">
            <span>{words.quotaLimits[limit]}</span>
            <input
              name={limit}
              defaultValue={amount === undefined ? "" : exactAmount(limit, amount)}
              placeholder={words.noLimit}
              autocomplete="off"
            />
          </label>
        );
      })}
    </div>
  );
}

export function DeleteQuota({ quota, onClose }: EditQuotaProps & { readonly quota: Quota }): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const remove = async (): Promise<void> => {
    const result = await api.deleteKey(await shown(api, quota, words));
    if (result.kind === "conflict" && result.current !== undefined) throw notDone(words.quotaRefusals.changed);
  };
  return (
    <ActionDialog
      title={words.quotaNamed(quota.name)}
      confirm={words.delete}
      isDangerous
      act={remove}
      onClose={onClose}
    >
      <p>{words.deleteQuotaEffect}</p>
    </ActionDialog>
  );
}

function ruleIn(form: FormData, kind: RuleKind, words: Words): object {
  const subject = parseSubject(kind, textIn(form, "subject"));
  if (subject === undefined) throw notDone(words.quotaRefusals.prefix);
  if (kind === "user" && (subject === "" || subject === "root")) throw notDone(words.quotaRefusals.user);
  const limits = limitsOf[kind].flatMap((limit) => {
    const text = textIn(form, limit);
    if (text.trim() === "") return [];
    const amount = parseAmount(limit, text);
    const cause = isSize(limit) ? words.quotaRefusals.size : words.quotaRefusals.count;
    if (amount === undefined) throw notDone(`${words.quotaLimits[limit]}: ${cause}`);
    if (amount === 0 && limit.endsWith("PerSecond")) throw notDone(words.quotaRefusals.rate);
    return [[limit, amount]];
  });
  if (limits.length === 0) throw notDone(words.quotaRefusals.noLimit);
  const rule = { [kind]: subject, ...Object.fromEntries(limits), ...(form.has("reportOnly") && { reportOnly: true }) };
  const error = quotaRuleError(rule);
  if (error !== undefined) throw notDone(error);
  return rule;
}

/** The rule's key, unless it holds another valid rule than the one that the user saw. */
async function shown(api: Api, { name, rule }: Quota, words: Words): Promise<Unchanged> {
  const key = keyOf(name);
  const current = await api.get(key);
  const text = decodeText(current?.value ?? "") ?? "";
  const stored: unknown = isJson(text) ? JSON.parse(text) : undefined;
  if (quotaRuleError(stored) === undefined && rule !== undefined && canonical(stored as object) !== canonical(rule)) {
    throw notDone(words.quotaRefusals.changed);
  }
  return { key, modRevision: current?.modRevision ?? 0 };
}

function canonical(rule: object): string {
  return JSON.stringify(rule, Object.keys(rule).sort());
}

function keyOf(name: string): string {
  return quotaKeyPrefix + encodeText(name);
}
