// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.op.CopyOp;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.InternalSnapshots;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.raw.RawLayer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The first page of the library's documentation does what it says.
class QuickStartTest {
  private static final String FLAG = "--enable-native-access=ALL-UNNAMED";

  @TempDir Path folder;

  private static void quickStart(
      Path folder, InstantSource clock, BooleanSupplier stop, List<String> said)
      throws IOException {
    // A new, empty image of 10 GiB.
    try (FileStorage file = FileStorage.create(folder.resolve("disk.qcow2"), LockMode.WRITER)) {
      Qcow2Create.create(file, Qcow2CreateOptions.ofSize(10L << 30));
    }

    // A chain is an image with its backing files; the gate limits which files it may open.
    ChainOptions options = ChainOptions.readWrite(OpenGate.confinedTo(List.of(folder)));
    try (Chain disk = Chain.open(folder.resolve("disk.qcow2"), LayerFormat.QCOW2, options)) {
      disk.write(GuestOffset.of(1 << 20), ByteBuffer.wrap("first".getBytes(UTF_8)));
      disk.flush(); // from here on a crash cannot lose it

      // A snapshot inside the image; the next write copies what it changes.
      InternalSnapshots snapshots = ((Qcow2Layer) disk.top()).snapshots();
      snapshots.create("before", clock.instant());
      disk.write(GuestOffset.of(1 << 20), ByteBuffer.wrap("other".getBytes(UTF_8)));
      snapshots.apply("before");

      ByteBuffer five = ByteBuffer.allocate(5);
      disk.read(GuestOffset.of(1 << 20), five);
      said.add(new String(five.array(), UTF_8)); // "first"

      // A copy that depends on nothing, with progress; throwing CancellationException ends it.
      try (FileStorage file = FileStorage.create(folder.resolve("copy.raw"), LockMode.WRITER)) {
        file.truncate(disk.size());
        try (RawLayer copy = RawLayer.open(file, true)) {
          Progress progress =
              (done, total) -> {
                if (stop.getAsBoolean()) {
                  throw new CancellationException();
                }
                said.add(done * 100 / total + " %");
              };
          CopyOp.copy(disk, copy, 2, progress);
        }
      }
    }
  }

  @Test
  void runsAsItIsPrinted() throws IOException {
    List<String> said = new ArrayList<>();
    quickStart(folder, () -> Instant.EPOCH, () -> false, said);
    assertThat(said).startsWith("first").endsWith("100 %");
    assertThat(Files.size(folder.resolve("copy.raw"))).isEqualTo(10L << 30);
  }

  @Test
  void endsWhenItsProgressSaysSo() {
    assertThatThrownBy(() -> quickStart(folder, () -> Instant.EPOCH, () -> true, new ArrayList<>()))
        .isInstanceOf(CancellationException.class);
  }

  @Test
  void isPrintedAsItRuns() throws IOException {
    Path root = Checkout.root();
    String printed =
        code(
            root.resolve("varve-image/src/main/java/io/varve/image/package-info.java"),
            "/// ```java",
            "/// ```");
    String run =
        code(
            root.resolve("varve-tests/src/test/java/io/varve/tests/QuickStartTest.java"),
            "      throws IOException {",
            "  }");
    assertThat(printed).isEqualTo(run).isNotEmpty();
  }

  /// Programs of their own, in a folder of their own. The second offers what the first has made.
  @Test
  @Tag("slow")
  void theProgramsForSingleDisksRunAsTheyArePrinted() throws IOException {
    assertThat(printedProgram("docs/java.md", 2, "Disk.java")).isEqualTo("first\n");
    assertThat(printedProgram("docs/java.md", 5, "Serve.java")).isEqualTo("first\n");
  }

  @Test
  void theFlagIsNamedBesideThePrograms() throws IOException {
    assertThat(Files.readString(Checkout.root().resolve("docs/java.md")))
        .contains("`java " + FLAG + " -cp");
  }

  /// It makes a pool in the home that the command line would use.
  @Test
  @Tag("slow")
  void theProgramForPlatformsRunsAsItIsPrinted() throws IOException {
    List<String> options = printedProgram("docs/java.md", 3, "Cloud.java").lines().toList();
    assertThat(options).hasSize(2).doesNotHaveDuplicates();
    Path home = folder.resolve("home");
    try (Varve varve = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
      for (String name : List.of("golden", "web-1", "web-2")) {
        ByteArrayOutputStream read = new ByteArrayOutputStream();
        varve.data().read(DiskAddress.disk("cloud", name), 0, 6, read);
        assertThat(read.toString(UTF_8)).as(name).isEqualTo("system");
      }
      assertThat(varve.snapshots().list(DiskAddress.disk("cloud", "web-1")))
          .singleElement()
          .satisfies(kept -> assertThat(kept.name()).startsWith("before-revert-"));
    }
  }

  @Test
  void theCallInThePlaceOfQemuImgRunsAsItIsPrinted() throws IOException {
    assertThat(printedProgram("docs/java.md", 4, "Cloud.java"))
        .contains("\"virtual-size\": 10737418240", "\"format\": \"qcow2\"");
  }

  /// What a program of a page prints, run with the command that the page names.
  private String printedProgram(String page, int number, String name) throws IOException {
    String text = Files.readString(Checkout.root().resolve(page));
    Files.writeString(folder.resolve(name), text.split("```java\n")[number].split("```")[0]);
    return ToolRun.of(
            List.of(
                "env",
                "VARVE_HOME=" + folder.resolve("home"),
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                FLAG,
                "-cp",
                System.getProperty("java.class.path"),
                name),
            folder,
            "")
        .ok()
        .out();
  }

  /// The lines between two lines, without what stands in front of code.
  private static String code(Path file, String after, String before) throws IOException {
    return String.join(
        "\n",
        Files.readAllLines(file).stream()
            .dropWhile(line -> !line.equals(after))
            .skip(1)
            .takeWhile(line -> !line.equals(before))
            .map(line -> line.replaceFirst("^///", "").strip())
            .toList());
  }
}
