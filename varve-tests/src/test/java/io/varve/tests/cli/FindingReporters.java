// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Role;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.ShowOverview;
import io.varve.api.system.SystemOperations;
import io.varve.api.system.SystemRequest;
import io.varve.engine.Varve;
import io.varve.ops.Enums;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.RequestCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Compares what the commands, the API, the metrics and the failure hook report.
///
/// @param expected the code under test. Unless it is low space, that depends on the machine and is
///   ignored. So are future dates, which the rows with a wrong clock leave behind

record FindingReporters(FindingBed bed, FindingCode expected) {
  private static final ShowOverview ALL = new ShowOverview(null, false, null, null, null);
  private static final Caller ADMIN = Caller.trusted("ann", Channel.COMMAND);
  private static final Caller STRANGER =
      new Caller("bot", Role.OPERATOR, Set.of("other"), Channel.NETWORK);

  private List<AttentionItem> relevant(List<AttentionItem> items) {
    return items.stream()
        .filter(item -> item.code() != FindingCode.FUTURE_DATE || expected == item.code())
        .filter(item ->
            item.code() != FindingCode.LOW_SPACE
                || (expected == item.code() && item.subject().equals("small")))
        .toList();
  }

  private List<AttentionItem> items(Cli.Result result, String field) {
    assertThat(result.out()).as(result.err()).contains('"' + field + '"');
    return relevant(
        List.of(ApiJson.read(result.json().get(field).toString(), AttentionItem[].class)));
  }

  /// Also checks the exit code.
  List<AttentionItem> status() {
    Cli.Result result = bed.cli.run("status", "--json");
    List<AttentionItem> items = items(result, "attention");
    assertThat(result.code() != 0)
        .as("status fails with %s", items)
        .isEqualTo(items.stream().anyMatch(AttentionItem::urgent));
    return items;
  }

  List<AttentionItem> upkeep() {
    return items(bed.cli.run("upkeep", "--json"), "findings");
  }

  List<AttentionItem> overview() throws IOException {
    bed.simulateCron();
    return relevant(call(ADMIN, SystemOperations.OVERVIEW, ALL).attention());
  }

  private <Q extends Record, R> R call(Caller caller, Operation<Q, R> operation, Q request)
      throws IOException {
    try (Varve engine = Varve.open(bed.config())) {
      return bed.dispatcher(engine).client(caller).call(operation, request, Observer.NONE).result();
    }
  }

  void assertAllReport(AttentionItem item) throws IOException {
    assertThat(status()).as("status").containsExactly(item);
    assertThat(bed.cli.run("status").out())
        .contains(Objects.requireNonNullElse(item.fix().command(), item.subject()));
    if (item.urgent()) {
      assertThat(bed.cli.run("doctor").out()).doesNotContain("no problems found");
    }
    assertThat(items(bed.cli.run("doctor", "--json"), "findings"))
        .as("doctor")
        .containsExactly(item);
    assertThat(relevant(call(ADMIN, SystemOperations.HEALTH, new SystemRequest()).findings()))
        .as("health")
        .containsExactly(item);
    List<String> samples =
        bed.ok("metrics")
            .lines()
            .filter(line -> line.startsWith("varve_finding{"))
            .filter(line -> !line.contains("future-date") || expected == FindingCode.FUTURE_DATE)
            .filter(line ->
                !line.contains("code=\"low-space\"")
                    || (expected == FindingCode.LOW_SPACE && line.contains("small")))
            .toList();
    if (expected == FindingCode.NOBODY_NOTIFIED) {
      assertThat(status()).as("after a scrape").isEmpty();
      Files.delete(bed.home.resolve("last-scrape"));
    } else {
      assertThat(samples)
          .as("metrics")
          .singleElement()
          .asString()
          .contains(Enums.word(item.code()), item.subject(), item.urgent() ? "urgent" : "advice");
    }
  }

  void assertHiddenFromOtherPools() throws IOException {
    assertThat(relevant(call(STRANGER, SystemOperations.OVERVIEW, ALL).attention()))
        .as("the overview of another pool's token")
        .isEmpty();
    assertThat(relevant(call(STRANGER, SystemOperations.HEALTH, new SystemRequest()).findings()))
        .as("the health of another pool's token")
        .isEmpty();
  }

  void assertUpkeepReports(AttentionItem item) throws IOException {
    List<AttentionItem> items = upkeep();
    assertThat(items)
        .as("upkeep: %s", items)
        .extracting(AttentionItem::code)
        .containsExactly(item.code());
    String log = Files.readString(bed.hookLog);
    assertThat(
            Pattern.compile("\"code\": ?\"?([\\w-]+)")
                .matcher(log)
                .results()
                .map(each -> each.group(1))
                .toList())
        .as("the hook: %s", log)
        .isEqualTo(item.urgent() ? List.of(Enums.word(item.code())) : List.of());
  }

  /// Decodes the fix as the server decodes a request.
  void assertValid(Fix fix) throws IOException {
    String command = Objects.requireNonNullElse(fix.command(), "");
    assertThat(fix.description()).endsWith(command);
    if (fix.operationId() == null) {
      assertThat(command).as("without an operation").doesNotMatch("varve (?!serve).*");
      return;
    }
    try (Varve engine = Varve.open(bed.config())) {
      Operation<?, ?> operation =
          bed.dispatcher(engine).operations().stream()
              .filter(each -> each.id().equals(fix.operationId()))
              .findFirst()
              .orElseThrow();
      Map<String, String> path = new HashMap<>();
      Map<String, List<String>> query = new HashMap<>();
      fix.arguments()
          .forEach((name, value) -> {
            if (operation.inPath(name)) {
              path.put(name, value);
            } else {
              query.put(name, isList(operation, name) ? List.of(value.split(",")) : List.of(value));
            }
          });
      assertThat(RequestCodec.decode(operation, path, RequestCodec.fields(query, ""))).isNotNull();
    }
  }

  private static boolean isList(Operation<?, ?> operation, String field) {
    return Stream.of(operation.requestType().getRecordComponents())
        .anyMatch(each -> each.getName().equals(field) && each.getType() == List.class);
  }
}
