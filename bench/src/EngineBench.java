// SPDX-License-Identifier: Apache-2.0

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.ops.io.Folders;
import io.varve.ops.io.Tool;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Option;

/// Runs [RowSnapshotBench] or, with `--clones`, [CloneBench] in a temporary pool.
final class EngineBench implements Callable<Integer> {
  @Option(names = "--rounds")
  int rounds = 31;

  @Option(names = "--clones")
  int clones;

  @Option(names = "--dir")
  Path directory = Path.of(System.getProperty("java.io.tmpdir"));

  public static void main(String[] arguments) {
    System.exit(new CommandLine(new EngineBench()).execute(arguments));
  }

  @Override
  public Integer call() throws Exception {
    Path folder = Files.createTempDirectory(directory.toAbsolutePath(), "varve-bench-");
    Path home = Files.createDirectory(folder.resolve("home"));
    Optional<Path> qemuImg = Tool.find("qemu-img", System.getenv("PATH")).map(Tool::program);
    try (Varve varve = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
      List<String> lines =
          clones > 0
              ? new CloneBench(varve, folder, qemuImg).run(clones, rounds)
              : new RowSnapshotBench(varve, folder, qemuImg).run(rounds);
      lines.forEach(IO::println);
      IO.println("\n" + Machine.describe(folder) + ".");
    } finally {
      Folders.delete(folder);
    }
    return 0;
  }
}
