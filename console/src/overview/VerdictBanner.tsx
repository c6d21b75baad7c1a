// SPDX-License-Identifier: Apache-2.0
import { IconAlertCircle, IconAlertTriangle, IconCircleCheck } from "@tabler/icons-react";
import type { Verdict } from "./verdict";

const ICONS = { bad: IconAlertCircle, warn: IconAlertTriangle, good: IconCircleCheck };

export function VerdictBanner({ verdicts: [worst, ...others] }: { verdicts: Verdict[] }) {
  if (!worst) return null;
  const Icon = ICONS[worst.tone];
  return (
    <section className="note verdict" data-tone={worst.tone} aria-label="Verdict">
      <Icon size={26} aria-hidden />
      <div className="grow">
        <strong>{worst.text}</strong>
        {others.map(({ text }) => (
          <div key={text}>{text}</div>
        ))}
      </div>
    </section>
  );
}
