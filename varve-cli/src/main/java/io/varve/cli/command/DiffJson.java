// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.data.ChangeTotals;
import io.varve.api.data.ChangedRange;
import io.varve.ops.Enums;
import io.varve.ops.json.ApiJson;
import java.io.PrintStream;
import org.jspecify.annotations.Nullable;

/// Prints a difference as one JSON object, page by page: its ranges may not fit into memory.
final class DiffJson {
  private final PrintStream out;
  private boolean first = true;

  DiffJson(PrintStream out, @Nullable String from, String to) {
    this.out = out;
    out.println("{");
    out.println("  \"from\" : " + (from == null ? "null" : ApiJson.compact(from)) + ",");
    out.println("  \"to\" : " + ApiJson.compact(to) + ",");
    out.print("  \"ranges\" : [");
  }

  void range(ChangedRange range) {
    out.println(first ? "" : ",");
    first = false;
    out.print(
        "    { \"start\" : %d, \"length\" : %d, \"kind\" : \"%s\" }"
            .formatted(range.start(), range.length(), Enums.word(range.kind())));
  }

  void end(ChangeTotals totals) {
    out.print(first ? "]," : "\n  ],");
    // The fields of the totals and the closing brace, without the opening one.
    out.print(ApiJson.indented(totals).substring(1) + "\n");
  }
}
