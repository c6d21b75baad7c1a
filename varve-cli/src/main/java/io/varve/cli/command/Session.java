// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Channel;
import io.varve.api.Client;
import io.varve.api.Operation;
import io.varve.api.Response;
import io.varve.api.job.JobOperations;
import io.varve.cli.ExitCode;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.cli.text.ProgressLine;
import io.varve.cli.text.Style;
import io.varve.cli.text.Table;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.VarveHome;
import io.varve.engine.text.PointInTime;
import io.varve.engine.view.Internals;
import io.varve.ops.ByteSize;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.io.HomePermissions;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.Outcome;
import io.varve.server.client.ServeLink;
import io.varve.server.cluster.ClusterRequests;
import io.varve.server.cluster.CommandMembership;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;

/// One run of a command: its terminal, the global options and the lazily opened engine. Only the
/// progress methods are thread-safe.
final class Session implements AutoCloseable {
  private final Root root;
  private final Terminal terminal;
  private final EngineWarnings observer;
  private final List<String> warnings = new ArrayList<>();
  private @Nullable Varve varve;
  private @Nullable Varve sharedView;
  private @Nullable Client client;
  private @Nullable ProgressLine progress;
  private String progressPhase = "";
  private final Interrupt interrupt;
  private boolean runsJobsNext;
  private int exitCode = ExitCode.OK;

  private Session(Root root) {
    this.root = root;
    this.terminal = root.terminal();
    this.interrupt = new Interrupt(terminal);
    this.observer = new EngineWarnings(terminal, this::progress);
  }

  static Session of(CommandSpec spec) {
    return new Session((Root) spec.root().userObject());
  }

  Terminal terminal() {
    return terminal;
  }

  /// The engine for the selected home, opened on the first call.
  Varve varve() {
    requireLocal();
    Varve open = varve;
    if (open == null) {
      open = EngineStart.open(root.home, terminal, this::progress);
      varve = open;
    }
    return open;
  }

  /// Runs an operation, in this process or on the server, and shows its progress and warnings.
  ///
  /// @throws io.varve.api.ApiException if it is refused or fails
  <Q extends Record, R> R call(Operation<Q, R> operation, Q request) {
    return call(client(), operation, request);
  }

  /// Runs a request for each of many VMs. With a view of the host for each request, the cost would
  /// be quadratic (ADR 59).
  <R> List<R> callForEach(List<String> vms, Function<String, R> request) {
    sharedView =
        isRemote() ? null : Internals.of(varve()).forCommand(ProgressListener.NONE, Set.of());
    try {
      return vms.stream().map(request).toList();
    } finally {
      sharedView = null;
    }
  }

  /// Runs an operation that only the server of a cluster's member has.
  <Q extends Record, R> R callMember(Operation<Q, R> operation, Q request) throws IOException {
    if (!isRemote()) {
      ClusterRequests.requireMember(home());
    }
    return callStartingServer(operation, request);
  }

  /// Runs an operation on the home's server, which is started if necessary and keeps running.
  <Q extends Record, R> R callStartingServer(Operation<Q, R> operation, Q request)
      throws IOException {
    return call(isRemote() ? client() : HomeServer.start(this, home()), operation, request);
  }

  /// The `background` of a request whose jobs [JobText#finish] runs after the result is printed. A
  /// server cannot know that, and would look for another runner, so it runs them in the request.
  boolean queuesJobs(boolean background) {
    runsJobsNext = !background;
    return background || !isRemote();
  }

  Path home() {
    return VarveHome.resolve(root.home, terminal.environment());
  }

  private <Q extends Record, R> R call(Client target, Operation<Q, R> operation, Q request) {
    runsJobsNext &= !operation.equals(JobOperations.RUN_MANY);
    Response<R> response = target.call(operation, request, observer);
    warnings.addAll(response.warnings());
    // A preview may be followed by the real request, so its command decides.
    Outcome outcome = Outcome.of(request, response);
    if (outcome.problem() != null && !Outcome.isDryRun(request)) {
      exitCode = outcome.problem().exitCode();
    }
    return response.result();
  }

  /// Like [#call], for an operation that only a server runs. Without `--server` it is this home's.
  <Q extends Record, R> R callServer(Operation<Q, R> operation, Q request) throws IOException {
    if (isRemote()) {
      return call(operation, request);
    }
    try (Client server = ServeLink.homeServer(home())) {
      return call(server, operation, request);
    }
  }

  /// Passes the events of later calls to a listener. A server sends none.
  void onEvent(Consumer<Record> listener) {
    observer.onEvent(listener);
  }

  boolean isRemote() {
    return root.isRemote();
  }

  /// Refuses a command that cannot work through a server.
  void requireLocal() {
    if (isRemote()) {
      throw new UsageException(
          "this command does not work through a server",
          "run it on the server's host, without --server and VARVE_SERVER");
    }
  }

  /// The absolute form of a path that the operation opens. A remote server does not know this
  /// process's working directory, so a relative path is refused then.
  String serverPath(Path path) {
    if (isRemote() && !path.isAbsolute()) {
      throw new UsageException(
          "'" + path + "' is a relative path, but with a server all paths are the server's",
          "give the absolute path on the server");
    }
    return path.toAbsolutePath().toString();
  }

  private Client client() {
    if (client == null && isRemote()) {
      client = RemoteServer.connect(root);
    }
    if (client == null) {
      Path home = home();
      HomePermissions.restrict(home, this::warn);
      Membership membership = new CommandMembership(home);
      client =
          new Dispatcher(
                  new Dispatcher.Environment(
                      () -> Objects.requireNonNullElseGet(sharedView, this::varve),
                      home,
                      terminal.clock(),
                      terminal.environment(),
                      membership))
              .client(
                  Caller.trusted(System.getProperty("user.name", ""), Channel.COMMAND),
                  () -> runsJobsNext || Interrupt.stopping());
    }
    return client;
  }

  private boolean showsProgress() {
    return root.progress != null
        ? root.progress
        : terminal.tty().err() && !root.json && !root.script;
  }

  /// Shows the elapsed time of work without measurable progress, until the next output.
  synchronized void looking(String label) {
    if (showsProgress() && progress == null) {
      progress = ProgressLine.ofTime(terminal.err(), label, terminal.columns());
    }
  }

  /// Updates the progress line, if it is enabled.
  synchronized void progress(String phase, long done, long total) {
    interrupt.at(phase);
    // The interrupt message must be the last output.
    if (!showsProgress() || Interrupt.stopping()) {
      return;
    }
    if (progress == null || !phase.equals(progressPhase)) {
      endProgress();
      progress = new ProgressLine(terminal.err(), phase, terminal.columns());
      progressPhase = phase;
    }
    progress.show(done, total);
  }

  private synchronized void endProgress() {
    if (progress != null) {
      progress.close();
      progress = null;
    }
  }

  Root options() {
    return root;
  }

  int exitCode() {
    return exitCode;
  }

  /// Sets the exit code of a query or a preview. That of another request follows its [Outcome].
  void exitWith(int code) {
    exitCode = code;
  }

  boolean json() {
    return root.json;
  }

  /// Formats a table for the terminal's width, with a bold header.
  List<String> table(Table table, String indent) {
    List<String> lines = new ArrayList<>(table.forPeople(indent, terminal.width()));
    if (terminal.styled() && table.hasHeading()) {
      lines.set(0, Style.BOLD.on(lines.getFirst()));
    }
    return lines;
  }

  private void print(List<String> lines) {
    boolean styled = terminal.styled() && !root.script;
    lines.forEach(line -> terminal.out().println(styled ? Style.marked(line) : line));
  }

  /// Prints the result as JSON, with the warnings of all calls, or as lines. A newline inside a
  /// line is escaped.
  void answer(Object json, List<String> lines) {
    endProgress();
    if (root.json) {
      terminal.out().print(ApiJson.indented(ApiJson.withWarnings(json, warnings)) + "\n");
    } else {
      print(lines);
    }
  }

  /// Prints more lines of the result, unless the output is JSON.
  void also(List<String> lines) {
    if (!root.json) {
      print(lines);
    }
  }

  void answer(Object json, String... lines) {
    answer(json, List.of(lines));
  }

  /// Prints a table, or the sentence `none` if it is empty and the output is for people.
  void answer(Object json, Table table, String none) {
    if (root.json || root.script) {
      answer(json, table.forScripts());
    } else {
      answer(json, table.isEmpty() ? List.of(none) : table(table, ""));
    }
  }

  boolean script() {
    return root.script;
  }

  String size(long bytes) {
    return ByteSize.show(bytes, root.exact);
  }

  String time(Instant time) {
    return time(time, ChronoUnit.MINUTES);
  }

  String time(Instant time, ChronoUnit precision) {
    return root.exact ? time.toString() : PointInTime.text(time, ZoneId.systemDefault(), precision);
  }

  /// Reports a warning like those of an operation.
  void warn(String message) {
    warnings.add(message);
    observer.warning(message);
  }

  boolean unicode() {
    return terminal.unicode() && !root.ascii;
  }

  /// False with `--yes`.
  boolean asks() {
    return !root.yes;
  }

  /// True if a person can answer a question that `--yes` does not answer.
  boolean mayAsk() {
    return !root.yes && !root.json && terminal.tty().in() && terminal.tty().err();
  }

  /// Asks such a question. The command continues with either answer.
  boolean agrees(String what, String question) throws IOException {
    endProgress();
    return Confirmation.ask(terminal, what, question);
  }

  /// Asks for confirmation. If the user declines, returns false and sets exit code 1.
  boolean confirmed(String what) throws IOException {
    endProgress();
    if (Confirmation.given(terminal, root.yes, what)) {
      return true;
    }
    exitCode = ExitCode.ERROR;
    terminal.err().println("varve: cancelled; nothing was changed");
    return false;
  }

  /// Prints a line on standard error. With `--json` it prints nothing, so the JSON result must
  /// contain the same fact.
  void note(String line) {
    if (!root.json) {
      endProgress();
      terminal.flush();
      terminal.err().println(line);
    }
  }

  @Override
  public void close() {
    interrupt.close();
    endProgress();
    if (client != null) {
      client.close();
    }
    if (varve != null) {
      varve.close();
    }
    terminal.flush();
  }
}
