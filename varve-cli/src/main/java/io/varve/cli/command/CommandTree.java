// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import io.varve.engine.text.Names;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;

/// All commands under `varve`, and how their errors leave.
///
/// Reading the annotations of every verb takes longer than most verbs, so only the command that the
/// arguments name is read, and of a group only the verb. Help, completion and mistakes get the
/// whole tree.
public final class CommandTree {
  private static final Map<String, Supplier<Object>> COMMANDS = commands();

  /// Commands that speak of all others.
  private static final Set<String> WHOLE_TREE = Set.of("help", "completion");

  /// The global options that take a value. The launcher has the same list.
  private static final Set<String> OPTIONS_WITH_VALUES =
      Set.of("--home", "--server", "--fingerprint", "--ca");

  private CommandTree() {}

  private static Map<String, Supplier<Object>> commands() {
    Map<String, Supplier<Object>> commands = new LinkedHashMap<>();
    commands.put("pool", PoolGroup::new);
    commands.put("disk", DiskGroup::new);
    commands.put("snapshot", SnapshotGroup::new);
    commands.put("clone", CloneGroup::new);
    commands.put("vm", VmGroup::new);
    commands.put("status", StatusAction::new);
    commands.put("serve", ServeAction::new);
    commands.put("console", ConsoleAction::new);
    commands.put("attach", AttachAction::new);
    commands.put("detach", DetachAction::new);
    commands.put("host", HostGroup::new);
    commands.put("cluster", ClusterGroup::new);
    commands.put("schedule", ScheduleGroup::new);
    commands.put("replica", ReplicaGroup::new);
    commands.put("copy", CopyGroup::new);
    commands.put("repo", RepoGroup::new);
    commands.put("backup", BackupGroup::new);
    commands.put("upkeep", UpkeepAction::new);
    commands.put("runs", RunsAction::new);
    commands.put("hook", HookGroup::new);
    commands.put("job", JobGroup::new);
    commands.put("where", WhereAction::new);
    commands.put("io", IoAction::new);
    commands.put("self-test", SelfTestAction::new);
    commands.put("check", CheckAction::new);
    commands.put("doctor", DoctorAction::new);
    commands.put("scrub", ScrubAction::new);
    commands.put("token", TokenGroup::new);
    commands.put("audit", AuditAction::new);
    commands.put("metrics", MetricsAction::new);
    commands.put("demo", DemoAction::new);
    commands.put("version", VersionAction::new);
    commands.put("completion", CompletionAction::new);
    commands.put("help", HelpAction::new);
    return commands;
  }

  /// Runs one command line; see [io.varve.cli.Main#run].
  public static int run(Terminal terminal, String... arguments) {
    Root root = new Root(terminal);
    try {
      UnquotedTimes.refuse(arguments);
      int code = commandLine(root, arguments).execute(arguments);
      terminal.flush();
      return code;
    } catch (Throwable e) {
      return ErrorReport.of(root, e, arguments);
    }
  }

  /// The whole tree, for help and completion.
  static CommandLine whole(Root root) {
    Map<String, Object> all = new LinkedHashMap<>();
    COMMANDS.keySet().forEach(name -> all.put(name, command(name)));
    return commandLine(root, all);
  }

  /// As much of the tree as the first two words need.
  static CommandLine commandLine(Root root, String[] arguments) {
    int first = firstWord(arguments);
    String name = first < arguments.length ? arguments[first] : "";
    if (!COMMANDS.containsKey(name) || WHOLE_TREE.contains(name)) {
      return whole(root);
    }
    Object command = command(name);
    String verb = first + 1 < arguments.length ? arguments[first + 1] : "";
    CommandLine alone = verbAlone(command, verb);
    return commandLine(root, Map.of(name, alone == null ? command : alone));
  }

  private static Object command(String name) {
    return Objects.requireNonNull(COMMANDS.get(name)).get();
  }

  /// A group with this verb and no other; null if it has none of that name.
  private static @Nullable CommandLine verbAlone(Object group, String verb) {
    Command own = group.getClass().getAnnotation(Command.class);
    for (Class<?> each : own.subcommands()) {
      Command its = each.getAnnotation(Command.class);
      if (its.name().equals(verb) || List.of(its.aliases()).contains(verb)) {
        CommandLine alone =
            new CommandLine(CommandSpec.wrapWithoutInspection(group).name(own.name()));
        return alone.addSubcommand(its.name(), new CommandLine(each));
      }
    }
    return null;
  }

  private static CommandLine commandLine(Root root, Map<String, Object> commands) {
    CommandLine line = new CommandLine(root);
    commands.forEach(line::addSubcommand);
    line.getCommandSpec().version("varve " + VersionAction.full());
    line.registerConverter(String.class, CommandTree::typed);
    line.setCaseInsensitiveEnumValuesAllowed(true);
    line.setAbbreviatedOptionsAllowed(false);
    line.setUsageHelpWidth(80);
    line.setOut(new PrintWriter(root.terminal().out(), true, StandardCharsets.UTF_8));
    line.setErr(new PrintWriter(root.terminal().err(), true, StandardCharsets.UTF_8));
    line.setExecutionExceptionHandler((e, _, _) -> ErrorReport.of(root, e));
    line.setParameterExceptionHandler((e, given) -> ErrorReport.misunderstood(root, e, given));
    Help.layOut(line);
    return line;
  }

  /// A name is composed, wherever it was copied from. That of a file stays as it is.
  private static String typed(String text) {
    String composed = Names.composed(text);
    return composed.equals(text) || Files.exists(Path.of(text)) ? text : composed;
  }

  /// Where the first word stands that is no option nor the value of one; behind the end for none.
  private static int firstWord(String[] arguments) {
    int at = 0;
    while (at < arguments.length && arguments[at].startsWith("-")) {
      at += OPTIONS_WITH_VALUES.contains(arguments[at]) ? 2 : 1;
    }
    return at;
  }
}
