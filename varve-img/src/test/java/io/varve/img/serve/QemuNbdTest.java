// SPDX-License-Identifier: Apache-2.0
package io.varve.img.serve;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.img.Console;
import io.varve.img.QemuImg;
import io.varve.img.program.QemuIo;
import io.varve.img.program.QemuNbd;
import io.varve.testkit.UnixSocket;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// `qemu-nbd` offers an image, and the other programs use it by its address.
@Timeout(60)
class QemuNbdTest {
  @TempDir Path folder;

  /// What a run has printed, and how it ended.
  private record Run(int exit, String text) {}

  private interface Program {
    int run(Console console, String... arguments);
  }

  private Run run(String name, Program program, String... arguments) {
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    Console console = new Console(name, folder, InputStream.nullInputStream(), text, text);
    int exit = program.run(console, arguments);
    return new Run(exit, text.toString(StandardCharsets.UTF_8));
  }

  private Run img(String... arguments) {
    return run("qemu-img", QemuImg::run, arguments);
  }

  private Run io(String... arguments) {
    return run("qemu-io", QemuIo::run, arguments);
  }

  private Run nbd(String... arguments) {
    return run("qemu-nbd", QemuNbd::run, arguments);
  }

  @BeforeEach
  void makesAnImage() {
    assertThat(img("create", "-f", "qcow2", "disk.qcow2", "8M").exit()).isZero();
    assertThat(io("-c", "write -P 5 1M 1M", "disk.qcow2").exit()).isZero();
  }

  /// Serves in another thread until the last client has left.
  private CompletableFuture<Run> serve(String... options) throws Exception {
    CompletableFuture<Run> server = CompletableFuture.supplyAsync(() -> nbd(options));
    UnixSocket.await(folder.resolve("s"), () -> !server.isDone());
    return server;
  }

  private String address(String export) {
    return "nbd+unix:///%s?socket=%s".formatted(export, folder.resolve("s"));
  }

  @Test
  void offersAnImageUntilTheLastClientHasLeft() throws Exception {
    CompletableFuture<Run> server = serve("-k", "s", "-x", "disk", "-f", "qcow2", "disk.qcow2");
    Run used = io("-f", "raw", "-c", "read -P 5 1M 1M", "-c", "write -P 6 2M 1M", address("disk"));
    assertThat(used.text()).doesNotContain("failed");
    assertThat(server.get(30, TimeUnit.SECONDS)).isEqualTo(new Run(0, ""));
    assertThat(io("-c", "read -P 6 2M 1M", "disk.qcow2").text()).doesNotContain("failed");
  }

  @Test
  void keepsWhatIsWrittenWithSnapshotOutOfTheImage() throws Exception {
    CompletableFuture<Run> server = serve("-k", "s", "-s", "-f", "qcow2", "disk.qcow2");
    Run used = io("-f", "raw", "-c", "write -P 9 1M 1M", "-c", "read -P 9 1M 1M", address(""));
    assertThat(used.text()).doesNotContain("failed");
    assertThat(server.get(30, TimeUnit.SECONDS).exit()).isZero();
    assertThat(io("-c", "read -P 5 1M 1M", "disk.qcow2").text()).doesNotContain("failed");
  }

  @Test
  void offersTheDiskFromAnOffsetOn() throws Exception {
    CompletableFuture<Run> server =
        serve("-k", "s", "-o", "1M", "--cache=writethrough", "-f", "qcow2", "disk.qcow2");
    Run used = io("-f", "raw", "-c", "read -P 5 0 1M", "-c", "write -P 6 6M 1M", address(""));
    assertThat(used.text()).doesNotContain("failed");
    assertThat(server.get(30, TimeUnit.SECONDS)).isEqualTo(new Run(0, ""));
    assertThat(io("-c", "read -P 6 7M 1M", "disk.qcow2").text()).doesNotContain("failed");
  }

  @Test
  void offersAnImageReadOnly() throws Exception {
    CompletableFuture<Run> server = serve("-k", "s", "-r", "-f", "qcow2", "disk.qcow2");
    assertThat(img("info", address("")).text()).contains("virtual size: 8 MiB");
    assertThat(server.get(30, TimeUnit.SECONDS).exit()).isZero();
  }

  @Test
  void refusesWritesWhenItIsToBeReadOnly() throws Exception {
    CompletableFuture<Run> server = serve("-k", "s", "-r", "-f", "qcow2", "disk.qcow2");
    Run written = io("-f", "raw", "-c", "write 0 512", address(""));
    assertThat(written.exit()).isEqualTo(1);
    assertThat(written.text()).endsWith("Could not open image: Permission denied\n");
    assertThat(server.get(30, TimeUnit.SECONDS).exit()).isZero();
  }

  @Test
  void listsWhatIsOffered() throws Exception {
    CompletableFuture<Run> server =
        serve("-k", "s", "-x", "disk", "-D", "a disk", "-A", "-f", "qcow2", "disk.qcow2");
    assertThat(nbd("-L", "-k", "s").text())
        .startsWith("exports available: 1\n export: 'disk'\n  description: a disk\n")
        .endsWith("  available meta contexts: 2\n   base:allocation\n   qemu:allocation-depth\n");
    assertThat(server.get(30, TimeUnit.SECONDS).exit()).isZero();
  }

  /// Else the maker of an image decides where this machine connects to.
  @Test
  void connectsToNoServerThatAnImageNames() throws Exception {
    CompletableFuture<Run> server = serve("-k", "s", "-f", "qcow2", "disk.qcow2");
    String named = address("");
    assertThat(img("create", "-f", "qcow2", "-u", "-b", named, "-F", "raw", "o.qcow2", "8M").exit())
        .isZero();
    assertThat(img("map", "o.qcow2").text()).contains("connects to those alone that you name");
    assertThat(img("info", "--backing-chain", "o.qcow2").text())
        .contains("connects to those alone that you name");
    String json = "json:{\"driver\":\"raw\",\"file\":{\"driver\":\"nbd\",\"path\":\"s\"}}";
    img("create", "-f", "qcow2", "-u", "-b", json, "-F", "raw", "o.qcow2", "8M");
    assertThat(img("map", "o.qcow2").text()).contains("connects to those alone that you name");
    assertThat(img("info", named).exit()).isZero();
    assertThat(server.get(30, TimeUnit.SECONDS).exit()).isZero();
  }

  @Test
  void refusesByNameWhatItCannotDo() {
    assertThat(nbd("-c", "/dev/nbd0", "disk.qcow2").text()).contains("nbd-client");
    assertThat(nbd("--detect-zeroes=on", "disk.qcow2").text()).contains("not supported");
    assertThat(nbd("-o", "9M", "-k", "s", "-f", "qcow2", "disk.qcow2").text())
        .contains("cannot be greater");
    assertThat(nbd("-o", "there", "disk.qcow2").text()).contains("Invalid offset 'there'");
    assertThat(nbd("--selinux-label=x", "disk.qcow2").text()).contains("--selinux-label");
    assertThat(nbd("-k", "s", "-f", "qcow2", "none.qcow2").exit()).isEqualTo(1);
  }

  @Test
  void opensOptionsAndOldNamesToo() throws Exception {
    CompletableFuture<Run> server = serve("-k", "s", "-e", "0", "-f", "qcow2", "disk.qcow2");
    String options = "driver=nbd,server.type=unix,server.path=" + folder.resolve("s");
    Path copy = folder.resolve("copy.qcow2");
    assertThat(img("convert", "--image-opts", "-O", "qcow2", options, copy.toString()).exit())
        .isZero();
    assertThat(server.get(30, TimeUnit.SECONDS).exit()).isZero();
    assertThat(img("compare", "disk.qcow2", "copy.qcow2").exit()).isZero();

    server = serve("-k", "s", "-f", "qcow2", "disk.qcow2");
    assertThat(img("info", "nbd:unix:" + folder.resolve("s")).exit()).isZero();
    assertThat(server.get(30, TimeUnit.SECONDS).exit()).isZero();
  }

  @Test
  void makesNoImageWhereNoServerListens() throws IOException {
    assertThat(img("create", "-f", "qcow2", address("x"), "1M").text())
        .contains("an existing image must be selected as the target", "Failed to connect");
  }
}
