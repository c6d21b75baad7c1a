// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.Terminal;
import io.varve.server.client.JsonText;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

/// The description of the API against the commands that it names.
class ContractTest {
  private static final CommandLine VARVE =
      CommandTree.whole(
          new Root(
              new Terminal(
                  InputStream.nullInputStream(),
                  OutputStream.nullOutputStream(),
                  OutputStream.nullOutputStream(),
                  Terminal.Tty.NONE,
                  Map.of())));

  private static final String NBD = "NBD clients read and write the bytes of a disk";
  private static final String STREAM = "a stream between two programs, each of which is a command";
  private static final String PEOPLE = "for people at a terminal";

  /// Commands that no operation names, and why.
  private static final Map<String, String> NO_OPERATION =
      Map.ofEntries(
          Map.entry("serve", "the server itself"),
          Map.entry("disk path", "showDisk tells the file"),
          Map.entry("disk read", NBD),
          Map.entry("disk write", NBD),
          Map.entry("disk zero", NBD),
          Map.entry("disk discard", NBD),
          Map.entry("disk receive", STREAM),
          Map.entry("copy send", "sendDisks, by its other name"),
          Map.entry("copy receive", STREAM),
          Map.entry("snapshot files", "clients mount what the server exports"),
          Map.entry("bench", PEOPLE),
          Map.entry("demo", PEOPLE),
          Map.entry("version", PEOPLE),
          Map.entry("completion", PEOPLE),
          Map.entry("help", PEOPLE));

  /// Options that an operation leaves out.
  private static final List<String> NO_FIELD =
      List.of(
          // For people at a terminal.
          "listSnapshots --all-clones",
          "showIo --reset",
          "showIo --probe",
          "showIo --writes",
          "showIo --write-size",
          "showIo --cluster-size",
          "showIo --extended-l2",
          // The path names one snapshot or job.
          "deleteSnapshot --older-than",
          "deleteSnapshot --keep-last",
          "deleteVmSnapshot --undefine",
          "runJob --pool",
          // The field `address` has both.
          "addVm --qmp",
          "addVm --libvirt",
          // NBD clients read the bytes and the map of a state.
          "diffSnapshot --full",
          "diffSnapshot --stream",
          "diffSnapshot --no-checksum",
          "diffSnapshot --base-checksum");

  /// Each operation that is a command.
  private static List<Map<String, Object>> operations() throws IOException {
    List<Map<String, Object>> operations = new ArrayList<>();
    try (InputStream file =
        JsonText.class.getResourceAsStream("/io/varve/server/api/openapi.json")) {
      Map<String, Object> paths =
          map(
              JsonText.object(new String(file.readAllBytes(), StandardCharsets.UTF_8))
                  .get("paths"));
      for (Object path : paths.values()) {
        for (Object operation : map(path).values()) {
          if (operation instanceof Map<?, ?> fields && fields.containsKey("x-command")) {
            operations.add(map(operation));
          }
        }
      }
    }
    return operations;
  }

  @Test
  void eachOperationNamesACommandThatTakesItsWordsAndOptions() throws IOException {
    List<String> wrong = new ArrayList<>();
    for (Map<String, Object> operation : operations()) {
      check(operation, wrong);
    }
    assertThat(wrong).isEmpty();
    assertThat(operations()).hasSizeGreaterThan(60);
  }

  @Test
  void eachCommandHasAnOperationOrAReasonToHaveNone() throws IOException {
    Set<String> there = new TreeSet<>();
    for (Map<String, Object> operation : operations()) {
      List<?> words = (List<?>) operation.get("x-command");
      boolean group =
          !VARVE.getSubcommands().get(words.getFirst().toString()).getSubcommands().isEmpty();
      there.add(words.getFirst() + (group ? " " + words.get(1) : ""));
    }
    Set<String> all = new TreeSet<>();
    for (CommandLine command : VARVE.getSubcommands().values()) {
      String name = command.getCommandName();
      if (command.getSubcommands().isEmpty()) {
        all.add(name);
      }
      command
          .getSubcommands()
          .values()
          .forEach(each -> all.add(name + " " + each.getCommandName()));
    }
    assertThat(all).containsAll(there);
    all.removeAll(there);
    assertThat(all).isEqualTo(new TreeSet<>(NO_OPERATION.keySet()));
  }

  /// A refusal may name any option of its command as the cure.
  @Test
  void eachOptionHasAFieldOrAReasonToHaveNone() throws IOException {
    List<String> missing = new ArrayList<>();
    for (Map<String, Object> operation : operations()) {
      CommandLine command = VARVE;
      for (Object word : (List<?>) operation.get("x-command")) {
        command = command.getSubcommands().getOrDefault(word.toString(), command);
      }
      for (var option : command.getCommandSpec().options()) {
        String name = option.longestName();
        if (VARVE.getCommandSpec().findOption(name) == null
            && !option.hidden()
            && options(operation).stream().noneMatch(List.of(option.names())::contains)) {
          missing.add(operation.get("operationId") + " " + name);
        }
      }
    }
    assertThat(missing).containsExactlyInAnyOrderElementsOf(NO_FIELD);
  }

  private static void check(Map<String, Object> operation, List<String> wrong) throws IOException {
    List<String> words = new ArrayList<>();
    for (Object word : (List<?>) operation.get("x-command")) {
      words.add(word.toString().replaceAll("\\{\\w+}", "x"));
    }
    CommandLine command = VARVE;
    while (command.getSubcommands().containsKey(words.getFirst())) {
      command = command.getSubcommands().get(words.removeFirst());
      if (words.isEmpty()) {
        break;
      }
    }
    // An option among the words is one that a request must give. Its value follows it.
    for (String option : options(operation)) {
      int at = words.indexOf(option);
      if (at >= 0) {
        words.subList(at, at + 2).clear();
      }
    }
    int most =
        command.getCommandSpec().positionalParameters().stream()
            .mapToInt(each -> each.arity().max())
            .reduce(0, (a, b) -> a + b < 0 ? Integer.MAX_VALUE : a + b);
    int least =
        command.getCommandSpec().positionalParameters().stream()
            .mapToInt(each -> each.arity().min())
            .sum();
    if (command == VARVE || words.size() > most || words.size() < least) {
      wrong.add(operation.get("x-command") + ": no such command, or other words");
    }
    for (String option : options(operation)) {
      if (command.getCommandSpec().findOption(option) == null) {
        wrong.add(operation.get("x-command") + " has no " + option);
      }
    }
  }

  /// All values of `x-option` within, and the options among the words of `x-command`.
  private static List<String> options(Object within) {
    List<String> options = new ArrayList<>();
    if (within instanceof Map<?, ?> fields) {
      fields.forEach((name, value) -> {
        if (name.equals("x-option")) {
          options.add(value.toString());
        }
        if (name.equals("x-command") && value instanceof List<?> words) {
          words.stream()
              .map(String::valueOf)
              .filter(word -> word.startsWith("--"))
              .forEach(options::add);
        }
        options.addAll(options(value));
      });
    } else if (within instanceof List<?> list) {
      list.forEach(each -> options.addAll(options(each)));
    }
    return options;
  }

  private static Map<String, Object> map(Object value) throws IOException {
    return JsonText.object(value);
  }
}
