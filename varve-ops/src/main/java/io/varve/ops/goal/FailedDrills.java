// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.recovery.AcceptedRestore;
import io.varve.api.recovery.DrillHost;
import io.varve.api.recovery.DrillOutcome;
import io.varve.api.recovery.DrillReport;
import io.varve.api.recovery.DrilledVm;
import io.varve.engine.file.RecordFolder;
import io.varve.ops.json.ApiJson;
import io.varve.ops.peer.Destinations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import tools.jackson.core.JacksonException;

/// The sources whose last drill has not passed, and that the user has not accepted. The home has
/// one file for each in `failed-drills`.
public final class FailedDrills {
  /// @param request repeats it
  /// @param failed the VMs that were not restored or did not boot
  /// @param untested those that cannot signal their boot
  /// @param damaged the source could not be listed completely
  public record Entry(
      String source,
      DrillHost request,
      List<String> failed,
      List<String> untested,
      boolean damaged) {
    public String text() {
      return Stream.of(
              failed.isEmpty() ? "" : "failed for " + String.join(", ", failed),
              damaged ? "found damage in the source" : "",
              untested.isEmpty()
                  ? ""
                  : "could not test %s, for lack of a guest agent"
                      .formatted(String.join(", ", untested)))
          .filter(part -> !part.isEmpty())
          .collect(Collectors.joining(", and ", "the last drill ", ""));
    }
  }

  private final RecordFolder folder;

  public FailedDrills(Path home) {
    this.folder = new RecordFolder(home.resolve("failed-drills"), ".json");
  }

  /// A VM that has failed stays failed if this drill has left it out, or could not test it.
  ///
  /// @param skipped the names of the VMs that it has left out
  public void record(DrillHost request, DrillReport report, List<String> skipped)
      throws IOException {
    String source = Destinations.parse(request.source()).toString();
    Entry old = all().stream().filter(each -> each.source.equals(source)).findFirst().orElse(null);
    List<String> untested = new ArrayList<>(names(report, DrillOutcome.NOT_TESTED));
    Set<String> failed =
        new TreeSet<>(names(report, DrillOutcome.NOT_BOOTED, DrillOutcome.NOT_RESTORED));
    List<String> open =
        (old == null ? List.<String>of() : old.failed)
            .stream().filter(vm -> untested.contains(vm) || skipped.contains(vm)).toList();
    failed.addAll(open);
    untested.removeAll(open);
    if (report.summary().ok() && open.isEmpty()) {
      folder.delete(RecordFolder.hashed(source));
      return;
    }
    folder.write(
        RecordFolder.hashed(source),
        ApiJson.compact(
            new Entry(
                source,
                old == null || open.isEmpty() ? request : old.request,
                List.copyOf(failed),
                untested,
                !report.damage().isEmpty())));
  }

  private static List<String> names(DrillReport report, DrillOutcome... outcomes) {
    return report.vms().stream()
        .filter(vm -> List.of(outcomes).contains(vm.outcome()))
        .map(DrilledVm::name)
        .toList();
  }

  public List<Entry> all() throws IOException {
    List<Entry> all = new ArrayList<>();
    for (String name : folder.names()) {
      try {
        all.add(ApiJson.read(Files.readString(folder.file(name)), Entry.class));
      } catch (NoSuchFileException _) { // A drill has just passed.
      } catch (JacksonException e) {
        throw new IOException(
            folder.file(name) + " is damaged; delete it, and repeat the drill", e);
      }
    }
    return all;
  }

  AcceptedRestore accept(String source, boolean dryRun) throws IOException {
    List<Entry> all = all();
    List<String> texts =
        all.stream().filter(each -> each.source.equals(source)).map(Entry::text).toList();
    if (texts.isEmpty() && !all.isEmpty()) {
      throw new ApiException(
          Problem.of(
              404,
              "not-found",
              "no drill from %s has failed".formatted(source),
              all.stream()
                  .map(Entry::source)
                  .collect(Collectors.joining(", ", "Name one of: ", ""))));
    }
    if (!dryRun) {
      folder.delete(RecordFolder.hashed(source));
    }
    return new AcceptedRestore(source, !dryRun, texts);
  }
}
