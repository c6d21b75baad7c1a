// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.Varve;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.JobWindow;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalTime;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import tools.jackson.core.type.TypeReference;
import tools.jackson.databind.json.JsonMapper;

/// How requests on the Unix socket map to operations.
class ApiOperationsTest extends ApiTest {
  private Varve varve;
  private Http api;

  @BeforeEach
  void connect() {
    varve = bed.varve;
    api = bed.socket();
  }

  private static String json(Object value) {
    return JsonMapper.shared().writeValueAsString(value);
  }

  /// @param json text, or a value of another map
  private static Map<String, Object> object(Object json) {
    return JsonMapper.shared()
        .readValue(json instanceof String text ? text : json(json), new TypeReference<>() {});
  }

  private static List<Map<String, Object>> objects(Map<String, Object> object, String field) {
    return ((List<?>) object.get(field)).stream().map(ApiOperationsTest::object).toList();
  }

  private Map<String, Object> post(String path, Map<String, ?> body, int status)
      throws IOException {
    return object(api.post(path, body).expect(status).body());
  }

  private Http.Answer get(String path) throws IOException {
    return api.send("GET", "/api/v1" + path, null);
  }

  @Test
  void verbsAnswerWhatTheCommandsPrint() throws IOException {
    assertThat(post("/pools/p/disks/a/snapshots", Map.of("name", "s"), 201))
        .containsEntry("disk", "p/a")
        .containsEntry("name", "s");
    assertThat(post("/pools/p/disks/a/snapshots/s/clones", Map.of("name", "b"), 201).toString())
        .contains("p/a@s");
    assertThat(objects(object(get("/disks").body()), "disks")).hasSize(2);
    assertThat(api.send("DELETE", "/api/v1/pools/p/disks/b", null).status()).isEqualTo(200);
    assertThat(get("/pools/p/disks/b").status()).isEqualTo(404);
  }

  @Test
  void noOptionOutlivesItsRequest() throws IOException {
    post("/pools/p/disks/a/clones", Map.of("name", "many", "count", 2), 201);
    post("/pools/p/disks/a/clones", Map.of("name", "one"), 201);

    assertThat(varve.disks().list("p")).hasSize(4).anyMatch(disk -> disk.name().equals("one"));
  }

  @Test
  void noTextOutlivesItsRequest() throws IOException {
    post("/pools/p/disks/a/snapshots", Map.of("name", "s", "description", "first"), 201);
    post("/pools/p/disks/a/snapshots", Map.of("name", "t"), 201);
    assertThat(get("/pools/p/disks/a/snapshots/s").body()).contains("first");
    assertThat(get("/pools/p/disks/a/snapshots/t").body()).doesNotContain("first");
  }

  /// On the command line a pattern is shown with all that it means before it goes.
  @Test
  void aPatternDeletesNothing() throws IOException {
    assertThat(api.send("DELETE", "/api/v1/pools/p/disks/*", null).status()).isEqualTo(400);
    assertThat(get("/pools/p/disks/a").status()).isEqualTo(200);
  }

  @Test
  void errorsHaveTheCodesOfTheCommands() throws IOException {
    assertThat(post("/pools/p/disks", Map.of("name", "a", "size", "8M"), 409))
        .containsEntry("code", "disk-exists")
        .containsKey("cure");
    assertThat(post("/pools/p/disks", Map.of("name", "c", "size", "8M", "colour", "red"), 400))
        .containsEntry("detail", "createDisk does not accept `colour`");
    assertThat(post("/jobs/--help/run", Map.of(), 404)).containsEntry("code", "job-not-found");
    assertThat(post("/pools/p/disks", Map.of("name", "c"), 400))
        .containsEntry("detail", "`size` is missing");
  }

  @Test
  void eachPathWithoutACommandHasAnAnswer() throws IOException {
    for (String path :
        List.of("/exports", "/open-disks", "/operations", "/operations/none", "/openapi")) {
      assertThat(get(path).status()).as(path).isIn(200, 404);
    }
    assertThat(post("/exports", Map.of("disk", "a"), 201)).containsEntry("disk", "p/a");
    assertThat(api.send("DELETE", "/api/v1/exports/p/a", null).status()).isEqualTo(200);
    assertThat(post("/open-disks/settle", Map.of(), 200)).isEmpty();
    assertThat(api.send("DELETE", "/api/v1/operations/none", null).status()).isEqualTo(404);
    assertThat(api.send("GET", "/metrics", null).body())
        .contains(
            "varve_task_last_success_timestamp_seconds{task=\"guests\"}",
            "# TYPE varve_merge_backlog_bytes gauge\nvarve_merge_backlog_bytes{pool=\"p\"} 0");
  }

  @Test
  void aWordThatWasAttachedIsDetachedAsItIsTyped() throws IOException {
    ExportControl running = Internals.of(varve).diskHost().exports();
    running.attach("a");
    bed.server.exports().add("p");
    bed.server.exports().add("p/a?*");
    assertThat(running.detach("a", false)).containsExactly("p");
    assertThat(running.list()).hasSize(1);
    assertThatThrownBy(() -> running.detach("a", false))
        .isInstanceOf(NotFoundException.class)
        .hasMessageContaining("'p/a' was not attached by that name")
        .hasMessageContaining("as part of: p.");
    assertThatThrownBy(() -> running.attach("p/*")).hasMessageContaining("varve serve 'p/*'");
    assertThat(running.detach("p/a?*", false)).isEmpty();
    assertThat(running.detach("p", false)).isEmpty();
    assertThat(running.list()).isEmpty();
  }

  @Test
  void attachAndDetachRefuseAsTheCommandsDo() throws IOException {
    for (String path : List.of("/pools/p/disks/a/attach", "/pools/p/disks/a/detach")) {
      assertThat(post(path, Map.of("live", true), 400))
          .containsEntry("code", "usage")
          .containsEntry("detail", "`live` needs a VM");
    }
    assertThat(post("/pools/p/disks/none/attach", Map.of(), 404))
        .containsEntry("code", "disk-not-found");
  }

  @Test
  void snapshotsAreFoundByPoolAndAge() throws IOException {
    post("/pools", Map.of("name", "a", "folder", folder.resolve("other").toString()), 201);
    post("/pools/p/disks/a/snapshots", Map.of("name", "s"), 201);
    assertThat(found("/snapshots?by=space&byHand=true")).hasSize(1);
    assertThat(found("/snapshots?olderThan=1d")).isEmpty();
    assertThat(found("/pools/p/snapshots")).hasSize(1);
    // The disk has the name of this pool.
    assertThat(found("/pools/a/snapshots")).isEmpty();
  }

  private List<?> found(String path) throws IOException {
    return objects(object(get(path).body()), "snapshots");
  }

  @Test
  void aWaitNeedsATimeoutAndEndsWithItsJob() throws IOException {
    post("/pools/p/disks/a/clones", Map.of("name", "b"), 201);
    assertThat(post("/pools/p/disks/b/flatten", Map.of("dryRun", true), 200))
        .containsEntry("job", null);
    Object job = post("/pools/p/disks/b/flatten", Map.of("background", true), 200).get("job");
    String wait = "/jobs/" + job + "/wait";
    assertThat(post(wait, Map.of(), 400)).containsEntry("detail", "`timeout` is missing");
    assertThat(objects(post(wait, Map.of("timeout", "30s"), 200), "jobs").getFirst())
        .containsEntry("state", "done");
  }

  @Test
  void aWaitThatGoesOnByItselfShowsTheJobWhenItsTimeIsOver() throws IOException {
    post("/pools/p/disks/a/clones", Map.of("name", "b"), 201);
    String job =
        (String) post("/pools/p/disks/b/flatten", Map.of("background", true), 200).get("job");
    LocalTime later =
        LocalTime.now(ZoneId.systemDefault()).truncatedTo(ChronoUnit.HOURS).plusHours(3);
    varve.jobs().setWindow(job, JobWindow.parse(later + "-" + later.plusHours(1)));
    String wait = "/jobs/" + job + "/wait";

    Map<String, Object> ended =
        object(api.awaitEnd(api.async().post(wait, Map.of("timeout", "0s"))).body());

    assertThat(ended).containsEntry("state", "done").doesNotContainKey("problem");
    assertThat(objects(object(ended.get("result")), "jobs").getFirst())
        .containsEntry("id", job)
        .containsEntry("state", "waiting");
  }

  @Test
  void aDiffTakesTheNameOfASnapshotUnlessADiskHasIt() throws IOException {
    post("/pools/p/disks/a/snapshots", Map.of("name", "s1"), 201);
    post("/pools/p/disks/a/snapshots", Map.of("name", "s2"), 201);
    String diff = "/pools/p/disks/a/snapshots/s1/diff?to=";
    assertThat(object(get(diff + "s2").body())).containsEntry("to", "p/a@s2");
    assertThat(get(diff + "s3").body()).contains("disk-not-found", "Write @SNAP");

    post("/pools/p/disks/a/snapshots/s1/clones", Map.of("name", "s2"), 201);
    assertThat(object(get(diff + "s2").body())).containsEntry("to", "s2");
    assertThat(object(get(diff + "@s2").body())).containsEntry("to", "p/a@s2");
  }

  @Test
  void aRefusalNamesTheFormThatItsFieldTakes() throws IOException {
    assertThat(post("/pools/p/disks/a/clones", Map.of("name", "p/b"), 400))
        .containsEntry("cure", "Give only the name of the disk.");
    assertThat(post("/vms", Map.of("name", "web", "address", "web"), 400).get("cure").toString())
        .contains("libvirt:DOMAIN");
  }

  @Test
  void theBaseOfAStreamMayHaveItsDiskBeforeIt() throws IOException {
    post("/pools/p/disks/a/snapshots", Map.of("name", "s1"), 201);
    post("/pools/p/disks/a/snapshots", Map.of("name", "s2"), 201);
    Path file = folder.resolve("stream");
    DiskAddress a = DiskAddress.disk("p", "a");
    try (OutputStream out = Files.newOutputStream(file)) {
      varve.diffs().send(a.at("s1"), a.at("s2"), DiffSpec.USUAL, out);
    }
    for (Map.Entry<String, String> base :
        Map.of("b", "@old", "c", "c@old", "d", "p/d@old").entrySet()) {
      String disk = "/pools/p/disks/" + base.getKey();
      post("/pools/p/disks", Map.of("name", base.getKey(), "size", "8M"), 201);
      post(disk + "/snapshots", Map.of("name", "old"), 201);
      assertThat(
              post(
                  disk + "/changes", Map.of("file", file.toString(), "base", base.getValue()), 200))
          .containsEntry("moved", true);
    }
  }

  @Test
  void aTextIsNeverAnOption() throws IOException {
    int number = 0;
    for (String text : List.of("--help", "-h", "--home=/x", "true", "false", "--", "@x", "")) {
      Map<String, String> body = Map.of("name", "s" + number++, "description", text);
      post("/pools/p/disks/a/snapshots", body, 201);
      String shown = get("/pools/p/disks/a/snapshots/" + body.get("name")).body();
      Object kept = object(object(shown).get("remark")).get("description");
      assertThat(kept == null ? "" : kept).isEqualTo(text);
    }
  }

  @Test
  void aValueNamesNoFileOfArguments() throws IOException {
    Path words = Files.writeString(folder.resolve("words"), "8M");
    post("/pools/p/disks", Map.of("name", "b", "size", "@" + words), 400);
  }

  @Test
  void aDiskShrinksOnlyWhereTheRequestAllowsIt() throws IOException {
    String path = "/api/v1/pools/p/disks/a/size";
    for (boolean shrink : List.of(false, true)) {
      Http.Answer answer = api.send("PUT", path, json(Map.of("size", "4M", "shrink", shrink)));
      assertThat(answer.status() == 200).as(answer.body()).isEqualTo(shrink);
    }
  }

  @Test
  void optionsThatRefusalsNameAreFields() throws IOException {
    post("/pools/p/disks/a/snapshots", Map.of("name", "s", "kind", "storage"), 201);
    post("/pools/p/disks/a/snapshots/s/copies", Map.of("to", "p/b"), 201);
    api.send("DELETE", "/api/v1/pools/p/disks/b?grace=1h", null);
    assertThat(get("/disks?deleted=true").body()).contains("p/b").doesNotContain("p/a");
    assertThat(api.send("DELETE", "/api/v1/vms/none/disks?undefine=true", null).body())
        .contains("vm-not-found");
  }

  @Test
  void aListGivesItsOptionOnceForEachValue() throws IOException {
    for (String name : List.of("x", "y", "z")) {
      String body = json(Map.of("file", folder + "/" + name, "format", "qcow2"));
      assertThat(api.send("POST", "/api/v1/pools/p/disks/a/exports", body).status()).isIn(200, 201);
    }
    String first = folder + "/x";
    post("/pools/p/adoptions", Map.of("name", "x", "file", first, "also", List.of("y=y")), 400);
    List<String> also = List.of("y=" + folder + "/y", "z=" + folder + "/z");
    post("/pools/p/adoptions", Map.of("name", "x", "file", first, "also", also), 201);
    assertThat(varve.disks().list("p")).hasSize(4);
  }

  @Test
  void falseTurnsASettingOff() throws IOException {
    for (boolean on : List.of(true, false)) {
      String body = json(Map.of("what", "p", "keep", "24h", "quiesce", on));
      assertThat(api.send("POST", "/api/v1/schedules", body).body())
          .containsPattern("\"quiesce\" ?: ?" + on);
    }
  }
}
