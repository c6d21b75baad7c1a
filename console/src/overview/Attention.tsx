// SPDX-License-Identifier: Apache-2.0
import { Button } from "@mantine/core";
import { useState } from "react";
import { Link } from "wouter";
import { diskUrl, vmUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { sentence } from "../format/units";
import { Card, Tag, type Tone } from "../ui/page";
import { message } from "../ui/states";
import { FixButton } from "./FixButton";

type Item = Schemas["AttentionItem"];

const FIRST = 5;
const URGENT: Item["kind"][] = ["damage", "low-space", "schedule-failed", "job-failed"];

function subjectUrl({ subjectKind, subject }: Item): string {
  if (subjectKind === "vm") return vmUrl(subject);
  if (subjectKind === "disk") return diskUrl(subject);
  return subjectKind === "job" ? "/activity" : "/settings/pools";
}

export function Attention({ items }: { items: Item[] }) {
  const [all, setAll] = useState(false);
  const toggle = items.length > FIRST && (
    <Button variant="subtle" size="xs" onClick={() => setAll(!all)}>
      {all ? "Show fewer" : `Show all ${items.length}`}
    </Button>
  );
  return (
    <Card title="Needs attention" actions={toggle}>
      <ul className="rows">
        {items.slice(0, all ? undefined : FIRST).map((item) => {
          const tone: Tone = URGENT.includes(item.kind) ? "bad" : "warn";
          return (
            <li key={`${item.kind} ${item.subject} ${item.message}`}>
              <div className="grow">
                <Link className="name" href={subjectUrl(item)}>
                  {item.subject}
                </Link>{" "}
                <Tag tone={tone}>{sentence(item.kind)}</Tag>
                <div>{message(item.message)}</div>
                <div className="muted small">{message(item.fix.description)}</div>
              </div>
              <FixButton fix={item.fix} fallback={subjectUrl(item)} />
            </li>
          );
        })}
      </ul>
    </Card>
  );
}
