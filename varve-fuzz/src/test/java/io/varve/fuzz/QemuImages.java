// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Generates seeds with `qemu-img` and `qemu-io`, in one directory.
public record QemuImages(Path directory) {
  public static QemuImages in(Sandbox sandbox) throws IOException {
    return new QemuImages(sandbox.directory("qemu"));
  }

  /// @param arguments separated by spaces
  public void img(String arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("qemu-img"));
    command.addAll(List.of(arguments.split(" ")));
    run(command);
  }

  public void io(String format, String image, String... commands) throws IOException {
    List<String> command = new ArrayList<>(List.of("qemu-io", "-t", "unsafe", "-f", format));
    for (String each : commands) {
      command.addAll(List.of("-c", each));
    }
    command.add(image);
    run(command);
  }

  public void run(List<String> command) throws IOException {
    QemuTools.require();
    ToolRun.of(command, directory, "").ok();
  }

  /// Creates an image of 4 MiB with a few bytes of data, and returns its file.
  public byte[] written(String format, String options) throws IOException {
    img("create -f " + format + (options.isEmpty() ? "" : " -o " + options) + " image 4M");
    io(format, "image", "write 0 1", "write 2100k 1");
    return read("image");
  }

  /// Like [#written], with compressed data.
  public byte[] compressed(String format, String options) throws IOException {
    byte[] disk = new byte[1 << 20];
    disk[0] = 1;
    disk[200_000] = 2;
    Files.write(directory.resolve("raw"), disk);
    img("convert -c -f raw -O " + format + " -o " + options + " raw image");
    return read("image");
  }

  public byte[] read(String file) throws IOException {
    return Files.readAllBytes(directory.resolve(file));
  }
}
