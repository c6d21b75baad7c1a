// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.bench.CloneBench;
import io.varve.cli.bench.Machine;
import io.varve.cli.bench.RowSnapshotBench;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.ops.io.Folders;
import io.varve.ops.io.Tool;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/// Measures what the documents claim; for developers.
@Command(
    name = "bench",
    hidden = true,
    description = {
      "Measures how long a storage snapshot takes on disks of 1 GiB and 1 TiB. Each disk has",
      "1024 clusters of data, spread evenly. With --clones, measures fast clones of one",
      "snapshot instead. Prints a Markdown table.",
    })
final class BenchAction extends Action {
  @Option(
      names = "--rounds",
      paramLabel = "N",
      defaultValue = "31",
      description = "number of snapshots of each disk")
  int rounds;

  @Option(
      names = "--clones",
      paramLabel = "N",
      description = "measure the creation of N fast clones")
  int clones;

  @Option(names = "--dir", paramLabel = "DIR", description = "work in a new directory in DIR")
  @Nullable Path dir;

  @Override
  void run(Session session) throws Exception {
    session.requireLocal();
    Path folder =
        dir == null
            ? Files.createTempDirectory("varve-bench-")
            : Files.createTempDirectory(dir, "varve-bench-");
    Optional<Path> qemuImg =
        Tool.find("qemu-img", session.terminal().variable("PATH")).map(Tool::program);
    try (Varve varve =
        EngineStart.open(folder.resolve("home"), session.terminal(), ProgressListener.NONE)) {
      List<String> lines =
          clones > 0
              ? new CloneBench(varve, folder, qemuImg).run(clones, rounds)
              : new RowSnapshotBench(varve, folder, qemuImg).run(rounds);
      session.answer(Map.of("lines", lines), lines);
      session.also(List.of("", Machine.describe(folder) + "."));
    } finally {
      Folders.delete(folder);
    }
  }
}
