// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The launcher and all other tests use the class path. This one shows that the module descriptors
/// work for a program that embeds Varve: exports, services and native access.
@Tag("slow")
class ModulePathIT {
  private final Path lib = Path.of(System.getProperty("varve.home", "")).resolve("lib");

  @TempDir Path folder;

  @Test
  void clonesASnapshotOnTheModulePath() throws Exception {
    assumeTrue(Files.isDirectory(lib), "nothing is built in " + lib);

    varve("pool", "create", "main", folder.resolve("pool").toString());
    varve("disk", "create", "main/web", "1M");
    varve("snapshot", "create", "web@one");

    assertThat(varve("clone", "fast", "web@one", "copy")).contains("main/copy");
  }

  private String varve(String... arguments) throws Exception {
    List<String> command = new ArrayList<>();
    command.add(System.getProperty("java.home") + "/bin/java");
    command.addAll(List.of("-XX:TieredStopAtLevel=1", "--illegal-native-access=deny"));
    command.add(
        "--enable-native-access=io.varve.ffi,com.github.luben.zstd_jni,org.xerial.sqlitejdbc");
    command.addAll(
        List.of(
            "--module-path",
            lib + ":" + lib.resolve("s3"),
            "-m",
            "io.varve.cli/io.varve.cli.Main"));
    command.addAll(List.of("--home", folder.resolve("home").toString()));
    command.addAll(List.of(arguments));
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }
}
