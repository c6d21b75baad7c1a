// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Role;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.NameHook;
import io.varve.api.hook.SetHook;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.schedule.UpkeepEvent;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.system.SystemRequest;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Enums;
import io.varve.ops.OpsBed;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HooksTest {
  @TempDir Path folder;
  private Instant now = Instant.parse("2026-03-02T10:05:00Z");
  private OpsBed bed;
  private Path log;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder, () -> now);
    bed.pool("main", "shop");
    bed.call(
        ScheduleOperations.SET,
        new SetSchedule("main", "24h", null, "100", null, null, null, null));
    log = Files.createFile(folder.resolve("home/log"));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void hook(String name, HookEvent on, String command, boolean required) {
    bed.call(
        HookOperations.SET,
        new SetHook(
            name, on, null, command, null, null, required, List.of(), null, null, null, null,
            null));
  }

  private List<String> upkeepIn(Duration time) {
    now = now.plus(time);
    bed.write("main/shop", 0, 512);
    return bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).events().stream()
        .filter(event -> event.kind() == UpkeepEventKind.FAILED)
        .map(UpkeepEvent::text)
        .toList();
  }

  private int snapshots() {
    return bed.varve().snapshots().list(DiskAddress.parse("main/shop")).size();
  }

  @Test
  void hooksSurroundTheSnapshotsThatTheyMatch() throws IOException {
    String record =
        "echo $VARVE_HOOK_EVENT $VARVE_HOOK_DISKS $(ls ../main/layers | wc -l) $VARVE_HOOK_RESULT"
            + " >> log";
    hook("a", HookEvent.BEFORE_SNAPSHOT, record, false);
    hook("b", HookEvent.AFTER_SNAPSHOT, record, false);
    bed.call(
        HookOperations.SET,
        new SetHook(
            "c",
            HookEvent.BEFORE_SNAPSHOT,
            "db*",
            record,
            null,
            null,
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null));
    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, true));
    assertThat(upkeepIn(Duration.ZERO)).isEmpty();
    assertThat(Files.readAllLines(log))
        .containsExactly("before-snapshot main/shop 1", "after-snapshot main/shop 2 taken");
  }

  @Test
  void onlyARequiredHookPreventsTheSnapshot() {
    hook("a", HookEvent.BEFORE_SNAPSHOT, "echo locked; exit 3", false);
    hook("b", HookEvent.AFTER_SNAPSHOT, "echo $VARVE_HOOK_RESULT >> log", false);
    assertThat(upkeepIn(Duration.ZERO)).containsExactly("hook 'a' failed: exit status 3: locked");
    hook("a", HookEvent.BEFORE_SNAPSHOT, "exit 3", true);
    assertThat(upkeepIn(Duration.ofHours(1)))
        .containsExactly("no snapshot: hook 'a' failed: exit status 3");
    assertThat(snapshots()).isEqualTo(1);
    assertThat(log).hasContent("taken\nfailed");
  }

  @Test
  void aHookThatHangsIsStopped() {
    bed.call(
        HookOperations.SET,
        new SetHook(
            "a",
            HookEvent.BEFORE_SNAPSHOT,
            null,
            "sleep 600",
            null,
            "1s",
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null));
    assertThat(upkeepIn(Duration.ZERO)).containsExactly("hook 'a' was stopped after 1 s");
    assertThat(snapshots()).isEqualTo(1);
  }

  @Test
  void aLastingFailureIsSentOnceADayAndAnUndeliveredOneAgain() throws IOException {
    hook("a", HookEvent.BEFORE_SNAPSHOT, "false", true);
    hook("mail", HookEvent.FAILURE, "test -e up && cat >> log", false);
    assertThat(upkeepIn(Duration.ZERO)).contains("hook 'mail' failed: exit status 1");
    Files.createFile(folder.resolve("home/up"));
    upkeepIn(Duration.ofHours(1));
    upkeepIn(Duration.ofHours(1));
    assertThat(Files.readAllLines(log))
        .singleElement()
        .asString()
        .contains("\"subject\":\"main/shop\"");
    upkeepIn(Duration.ofDays(1));
    assertThat(Files.readAllLines(log)).hasSize(2);
  }

  @Test
  void aWebhookGetsJsonAndItsUrlStaysOutOfTheAuditLog() throws Exception {
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
      String url = "http://127.0.0.1:%d/token-123".formatted(server.getLocalPort());
      bed.call(
          HookOperations.SET,
          new SetHook(
              "chat",
              HookEvent.FAILURE,
              null,
              null,
              url,
              null,
              false,
              List.of(),
              null,
              null,
              null,
              null,
              null));
      CompletableFuture<String> body = CompletableFuture.supplyAsync(() -> answer(server, 204));
      bed.call(HookOperations.TEST, new NameHook("chat"));
      assertThat(body.get()).contains("\"event\":\"test\"");
      body = CompletableFuture.supplyAsync(() -> answer(server, 500));
      assertThatThrownBy(() -> bed.call(HookOperations.TEST, new NameHook("chat")))
          .hasMessageContaining("status 500");
      body.get();
    }
    assertThat(bed.dispatcher().audit().read(0, 100).records().toString())
        .contains("setHook")
        .doesNotContain("token-123");
  }

  private static String answer(ServerSocket server, int status) {
    try (Socket client = server.accept()) {
      BufferedReader in = new BufferedReader(new InputStreamReader(client.getInputStream(), UTF_8));
      String body = in.lines().filter(line -> line.startsWith("{")).findFirst().orElseThrow();
      client
          .getOutputStream()
          .write("HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n".formatted(status).getBytes(UTF_8));
      return body;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void onlyAnAdministratorSetsOneAndAWorldWritableOneIsNotRun() throws IOException {
    SetHook request =
        new SetHook(
            "a",
            HookEvent.BEFORE_SNAPSHOT,
            null,
            "echo ran >> log",
            null,
            null,
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null);
    assertThatThrownBy(() -> bed.call(OpsBed.token(Role.OPERATOR), HookOperations.SET, request))
        .hasMessageContaining("admin");
    bed.call(HookOperations.SET, request);
    Files.setPosixFilePermissions(
        folder.resolve("home/hooks/a.json"), PosixFilePermissions.fromString("rw-rw-rw-"));
    assertThat(upkeepIn(Duration.ZERO)).singleElement().asString().contains("writable by everyone");
    assertThat(log).isEmptyFile();
  }

  @Test
  void replicationTakesNoSnapshotWhileARequiredHookFails() {
    bed.pool("usb");
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", true, false, null, false, false));
    List<String> before = names();
    hook("a", HookEvent.BEFORE_SNAPSHOT, "false", true);
    assertThat(upkeepIn(Duration.ofHours(1))).hasSize(2);
    assertThat(names()).isEqualTo(before);
  }

  private List<String> names() {
    return bed.varve().snapshots().list(DiskAddress.parse("main/shop")).stream()
        .map(SnapshotView::name)
        .toList();
  }

  @Test
  void patternsAreSpelledLikeSubjectsAndOneThatMatchesNothingIsReported() {
    List<String> patterns =
        List.of(
            "disk:shop",
            "disk:main/s*",
            "pool:main",
            "main/",
            "vm:shop",
            "disk main/shop",
            "pool main");
    for (int i = 0; i < patterns.size(); i++) {
      bed.call(
          HookOperations.SET,
          new SetHook(
              "h" + i,
              HookEvent.BEFORE_SNAPSHOT,
              patterns.get(i),
              "printf " + i + " >> log",
              null,
              null,
              true,
              List.of(),
              null,
              null,
              null,
              null,
              null));
    }
    assertThat(upkeepIn(Duration.ZERO)).singleElement().asString().contains("h4");
    assertThat(log).hasContent("012356");
  }

  @Test
  void theFailureOfADiskConcernsItsVm() {
    List<VmDirectory.Listing> vms =
        List.of(new VmDirectory.Listing("web", List.of("main/a"), List.of()));
    assertThat(List.of("VM web", "vm:web", "main/a", "main/a@s", "main/web", "VM db"))
        .filteredOn(
            subject -> HookPattern.parse("vm:web").matchesFailure(EventSubject.parse(subject), vms))
        .containsExactly("VM web", "vm:web", "main/a", "main/a@s");
  }

  private boolean statusIsOk() {
    return bed.call(ProtectionOperations.STATUS, new SystemRequest()).ok();
  }

  private void logEvents(HookEvent... events) {
    for (HookEvent event : events) {
      hook(Enums.word(event), event, "test ! -e down && echo $VARVE_HOOK_EVENT >> log", false);
    }
  }

  private void upkeepWithoutWrites() {
    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
  }

  @Test
  void aFindingIsSentWhenItBeginsEndsAndReturns() throws IOException {
    logEvents(HookEvent.FAILURE, HookEvent.RESOLVED, HookEvent.UPKEEP_OK);
    for (String command : List.of("true", "false", "false", "true", "false")) {
      hook("a", HookEvent.BEFORE_SNAPSHOT, command, true);
      upkeepIn(Duration.ofHours(1));
      assertThat(statusIsOk()).isEqualTo(command.equals("true"));
    }
    assertThat(Files.readAllLines(log))
        .containsExactly("upkeep-ok", "failure", "resolved", "upkeep-ok", "failure");
  }

  @Test
  void aFindingIsNotResolvedWhileAnotherHidesItAndAnUndeliveredEndIsSentAgain() throws IOException {
    logEvents(HookEvent.RESOLVED);
    Path layer = bed.varve().disks().path(DiskAddress.parse("main/shop"));
    Files.move(layer, folder.resolve("layer"));
    upkeepWithoutWrites();
    Files.move(folder.resolve("main"), folder.resolve("unplugged"));
    upkeepWithoutWrites();
    assertThat(log).isEmptyFile();

    Files.move(folder.resolve("unplugged"), folder.resolve("main"));
    Files.move(folder.resolve("layer"), layer);
    Path down = Files.createFile(folder.resolve("home/down"));
    upkeepWithoutWrites();
    assertThat(statusIsOk()).as("after an undelivered notification").isFalse();
    Files.delete(down);
    upkeepWithoutWrites();
    upkeepWithoutWrites();
    assertThat(log).hasContent("resolved");
    assertThat(statusIsOk()).isTrue();
  }

  @Test
  void aHookForADiskGetsTheFailureOfItsPoolOnce() throws IOException {
    bed.call(
        HookOperations.SET,
        new SetHook(
            "shop",
            HookEvent.FAILURE,
            "main/shop",
            "cat >> log",
            null,
            null,
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null));
    Files.move(folder.resolve("main"), folder.resolve("unplugged"));
    upkeepWithoutWrites();
    assertThat(log).content().containsOnlyOnce("\"code\"").contains("pool-unavailable");
  }

  @Test
  void onlyACompleteUpkeepIsReportedAsClean() {
    logEvents(HookEvent.UPKEEP_OK);
    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, true));
    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep("main", false));
    assertThat(log).isEmptyFile();
  }
}
