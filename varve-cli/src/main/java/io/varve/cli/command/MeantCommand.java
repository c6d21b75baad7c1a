// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.image.words.ShellWord;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

/// Suggests commands for an unknown word: a typo, another tool's term, or a command without its
/// group.
final class MeantCommand {
  private static final int MOST = 3;

  /// Synonyms. The first one that a group has is suggested.
  private static final List<List<String>> SYNONYMS =
      List.of(
          List.of("revert", "restore", "rollback", "reset", "undo", "back"),
          List.of("delete", "forget", "remove", "destroy", "rm", "del", "erase", "drop"),
          List.of("list", "ls", "status", "ps", "all", "df", "usage"),
          List.of("show", "info", "inspect", "describe"),
          List.of("create", "add", "new", "make", "take"),
          List.of("import", "load", "upload"),
          List.of("export", "save", "download", "convert"),
          List.of("send", "backup", "replicate", "push", "sync"),
          List.of("rename", "mv", "move"),
          List.of("resize", "grow", "extend", "expand", "shrink"),
          List.of("flatten", "pull", "detach-base"),
          List.of("fast", "create", "linked", "new"));

  /// The command that a bare group name implies, as in `zfs snapshot tank/a@b`.
  private static final Map<String, String> PLAIN = Map.of("snapshot", "create", "clone", "fast");

  /// The groups that have a command of `varve replica` for ssh keys, and lack its others.
  private static final Set<String> SHARE_REPLICA = Set.of("varve copy", "varve disk");

  private MeantCommand() {}

  /// Returns full command names, the most likely first.
  static List<String> of(CommandLine at, String word) {
    List<String> near = near(at, word);
    if (!near.isEmpty()) {
      return near;
    }
    Set<String> found = new LinkedHashSet<>();
    Stream<CommandLine> groups =
        at.getParent() == null ? at.getSubcommands().values().stream() : Stream.of(at);
    groups
        .distinct()
        .filter(group -> !group.getCommandSpec().usageMessage().hidden())
        .map(group -> same(group, word))
        .filter(command -> command != null)
        .limit(MOST)
        .forEach(found::add);
    if (found.isEmpty()
        && SHARE_REPLICA.contains(at.getCommandSpec().qualifiedName())
        && new CommandLine(new ReplicaGroup()).getSubcommands().containsKey(word)) {
      found.add("varve replica " + word);
    }
    String own = PLAIN.get(word);
    if (found.isEmpty() && own != null && at.getParent() != null) {
      // As in "disk clone".
      found.add("varve " + word + " " + own);
    }
    String plain = PLAIN.get(at.getCommandName());
    if (found.isEmpty() && plain != null) {
      found.add(at.getCommandSpec().qualifiedName() + " " + plain + " " + ShellWord.of(word));
    }
    return List.copyOf(found);
  }

  private static @Nullable String same(CommandLine group, String word) {
    Map<String, CommandLine> commands = group.getSubcommands();
    return Stream.concat(
            Stream.of(List.of(word)), SYNONYMS.stream().filter(words -> words.contains(word)))
        .flatMap(List::stream)
        .map(commands::get)
        .filter(command -> command != null)
        .map(command -> command.getCommandSpec().qualifiedName())
        .findFirst()
        .orElse(null);
  }

  private static List<String> near(CommandLine at, String word) {
    int typos = word.length() < 5 ? 1 : 2;
    List<String> found = new ArrayList<>();
    at.getSubcommands()
        .forEach((name, command) -> {
          CommandSpec spec = command.getCommandSpec();
          if (!spec.usageMessage().hidden()
              && word.length() > 2
              && (distance(name, word) <= typos || letters(name).equals(letters(word)))
              && !found.contains(spec.qualifiedName())) {
            found.add(spec.qualifiedName());
          }
        });
    return found;
  }

  /// Equal for anagrams.
  private static List<Integer> letters(String word) {
    return word.chars().sorted().boxed().toList();
  }

  /// The Levenshtein distance.
  private static int distance(String a, String b) {
    int[] row = IntStream.rangeClosed(0, b.length()).toArray();
    for (int i = 1; i <= a.length(); i++) {
      int diagonal = row[0];
      row[0] = i;
      for (int j = 1; j <= b.length(); j++) {
        int changed = diagonal + (a.charAt(i - 1) == b.charAt(j - 1) ? 0 : 1);
        diagonal = row[j];
        row[j] = Math.min(changed, 1 + Math.min(row[j], row[j - 1]));
      }
    }
    return row[b.length()];
  }
}
