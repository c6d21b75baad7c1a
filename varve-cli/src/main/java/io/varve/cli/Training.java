// SPDX-License-Identifier: Apache-2.0
package io.varve.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Runs [TrainingCommands] in an empty directory, while the JVM records their classes for a
/// start-up cache (JEP 483). Its arguments are the cache's name and that directory.
///
/// libvirt's in-process test driver simulates the VM, so no daemon is contacted. The exit status is
/// 1 if a command has an unexpected result, as on a host without libvirt's library. The cache is
/// then usable but incomplete.
final class Training {
  private static final String SIMULATE = "varve.libvirt.simulate";

  /// Run state 5 is "shut off".
  private static final String HOST =
      """
      <node>
        <domain type='test' xmlns:test='http://libvirt.org/schemas/domain/test/1.0'>
          <name>training</name>
          <memory unit='MiB'>32</memory>
          <os><type>hvm</type></os>
          <devices>
            <disk type='file' device='disk'>
              <driver name='qemu' type='qcow2'/>
              <source file='FOLDER/training.qcow2'/>
              <target dev='vda' bus='virtio'/>
            </disk>
          </devices>
          <test:runstate>5</test:runstate>
        </domain>
      </node>
      """;

  private final Path folder;
  private final Map<String, String> environment = new HashMap<>();
  private boolean complete = true;

  private Training(Path folder) {
    this.folder = folder;
    environment.put("VARVE_HOME", folder + "/home");
    environment.put("LC_ALL", "C.UTF-8");
    environment.put("RESTIC_PASSWORD", "training");
  }

  public static void main(String[] arguments) throws InterruptedException {
    Training training = new Training(Path.of(arguments[1]));
    try {
      training.train(arguments[0]);
    } catch (IOException e) {
      training.fail(e.toString());
    }
    System.exit(training.complete ? 0 : 1);
  }

  private void train(String cache) throws IOException, InterruptedException {
    Path host =
        Files.writeString(folder.resolve("host.xml"), HOST.replace("FOLDER", folder.toString()));
    System.setProperty(SIMULATE, host.toString());
    launch("img", "create", "-f", "qcow2", folder + "/training.qcow2", "64M");
    if (cache.equals("client")) {
      trainClient();
      return;
    }
    (cache.equals("vm") ? TrainingCommands.VM : TrainingCommands.GENERAL).forEach(this::run);
    Path active = Path.of(launch("disk", "path", "main/training"));
    try (FileStorage _ = FileStorage.open(active, FileAccess.READ_WRITE, LockMode.WRITER)) {
      TrainingCommands.RUNNING.forEach(this::run);
    }
  }

  /// The server has a process of its own, which keeps its classes out of the cache.
  private void trainClient() throws IOException, InterruptedException {
    String token = launch("token", "create", "training", "--role", "admin");
    Process server =
        launcher("serve", "--https", "127.0.0.1:0", "--listen", folder + "/run")
            .redirectErrorStream(true)
            .start();
    try (BufferedReader log = server.inputReader(UTF_8)) {
      String address =
          log.lines()
              .filter(line -> line.contains("listening on https://"))
              .findFirst()
              .orElseThrow(() -> new IOException("the server has not started"));
      environment.put("VARVE_SERVER", address.substring(address.indexOf("https://")));
      environment.put("VARVE_TOKEN", token);
      TrainingCommands.CLIENT.forEach(command -> run(command + " --ca %s/home/tls/server.crt"));
    } finally {
      server.destroy();
      server.waitFor();
    }
  }

  /// Runs a command whose classes are not wanted in the cache, and returns its output.
  private String launch(String... arguments) throws IOException, InterruptedException {
    Process process = launcher(arguments).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    if (process.waitFor() != 0) {
      throw new IOException("'%s' has failed".formatted(String.join(" ", arguments)));
    }
    return output.strip();
  }

  /// The time limit ends a server whose training was killed.
  private ProcessBuilder launcher(String... arguments) {
    ProcessBuilder builder =
        new ProcessBuilder("timeout", "10m", System.getProperty("varve.launcher"));
    builder.command().addAll(List.of(arguments));
    Map<String, String> variables = builder.environment();
    variables.keySet().retainAll(List.of("PATH"));
    variables.putAll(environment);
    variables.put("VARVE_JDK", System.getProperty("java.home"));
    variables.put("VARVE_JAVA_OPTS", "-D" + SIMULATE + "=" + System.getProperty(SIMULATE));
    return builder;
  }

  private void run(String command) {
    boolean fails = command.startsWith("!");
    String[] words =
        Arrays.stream(command.split(" "))
            .skip(fails ? 1 : 0)
            .map(word -> word.formatted(folder))
            .toArray(String[]::new);
    ByteArrayOutputStream output = new ByteArrayOutputStream();
    Terminal terminal =
        new Terminal(
            new ByteArrayInputStream("hello".getBytes(UTF_8)),
            output,
            output,
            Terminal.Tty.NONE,
            Map.copyOf(environment));
    int status = Main.run(terminal, words);
    if (fails != (status != 0)) {
      fail("'%s' exited with %d%n%s".formatted(command, status, output.toString(UTF_8)));
    }
  }

  private void fail(String reason) {
    System.err.println("training: " + reason);
    complete = false;
  }
}
