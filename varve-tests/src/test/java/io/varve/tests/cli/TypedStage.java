// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import io.varve.cli.Terminal;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Two pools with the disks and files that examples speak of, put back before each command.
final class TypedStage implements AutoCloseable {
  private static final Pattern PLACES =
      Pattern.compile("(?<![\\w/])/(srv|mnt|backup|tmp|var/lib|dev/vg0)/");
  private static final Pattern WORD = Pattern.compile("'([^']*)'|(\\S+)");

  /// What a VM or a host of its own, or much time, would take: tests of those verbs do that.
  private static final Pattern ELSEWHERE =
      Pattern.compile(
          "varve (demo|self-test|console|backup now|(copy|replica) serve|pool (un)?share|cluster"
              + " (?!status)|host|vm take-in|vm"
              + " (add|verify|restore|adopt|define|flatten|migrate|release|reset|resume|serve|set|start|stop)|\\w+"
              + " (receive|(send|vms|protect|replicate)"
              + " .*(nas|vmhost):)|.*(\\.ova|--memory|@lunch|vm snapshot web@|"
              + " app,db|--to-original|--instant"
              + " --start|--wait|'ci-|--undefine|--leave-disks|--cloud-init|--sysprep|protect"
              + " --all|DOMAIN)).*");

  /// They leave the stage as it was.
  private static final Pattern LOOKS =
      Pattern.compile(
          "varve (help|version|completion|where|check|(\\w+"
              + " (list|show|path|read|diff))|.*--dry-run)\\b.*");

  private final Path place;
  private final Path kept;
  private final Cli varve;
  private TestVm vm;
  private TypedServer server;
  private String prepared = "-";

  TypedStage(Path folder) throws IOException {
    place = folder.resolve("place");
    kept = folder.resolve("kept");
    varve = new Cli(place.resolve("home"));
    for (String made : List.of("srv", "mnt/lun7", "backup", "tmp")) {
      Files.createDirectories(place.resolve(made));
    }
    varve.ok("pool", "create", "main", place + "/srv/varve");
    varve.ok("pool", "create", "san", place + "/mnt/lun7", "--kind", "external");
    varve.ok("disk", "create", "main/shop", "64M");
    for (String snapshot : List.of("clean", "monday", "tuesday", "friday")) {
      varve.ok(snapshot.getBytes(StandardCharsets.UTF_8), "disk", "write", "shop", "1M");
      varve.ok("snapshot", "create", "shop@" + snapshot);
    }
    varve.ok("disk", "create", "san/db", "64M");
    varve.ok("disk", "export", "shop@clean", place + "/shop.qcow2");
    Files.writeString(place.resolve("backup.password"), "password\n");
    Files.write(place.resolve("block"), new byte[512]);
    Files.copy(place.resolve("shop.qcow2"), place.resolve("noble-server-cloudimg-amd64.img"));
    Files.write(
        Files.createDirectories(place.resolve("dev/vg0")).resolve("old"), new byte[1 << 20]);
    chain(Files.createDirectories(place.resolve("var/lib/libvirt/images")), "web.img", "web.snap2");
    chain(Files.createDirectories(place.resolve("mnt/other")), "web.img", "web.snap2");
    chain(place, "base.qcow2", "a.qcow2");
    chain(place, "base.qcow2", "b.qcow2");
    chain(place, "web.img", "web.snap1");
    chain(place, "web.snap1", "web.snap2");
    String ofHyperV = place.resolve("win_3F2504E0.avhdx").toString();
    QemuTools.require().img("create", "-q", "-f", "vhdx", ofHyperV, "16M").ok();
    ToolRun.of(List.of("cp", "-a", place.toString(), kept.toString())).ok();
  }

  /// An overlay on a base, as QEMU makes them.
  private static void chain(Path folder, String base, String top) throws IOException {
    QemuTools qemu = QemuTools.require();
    if (!Files.exists(folder.resolve(base))) {
      qemu.create(folder.resolve(base), 1 << 20, "compat=1.1");
    }
    String file = folder.resolve(top).toString();
    qemu.img("create", "-q", "-f", "qcow2", "-b", base, "-F", "qcow2", file).ok();
  }

  /// What goes wrong when these lines are typed on a stage put back.
  List<String> works(String before, List<String> examples) throws IOException {
    List<String> wrong = new ArrayList<>();
    if (!prepared.equals(before)) {
      reset();
      for (String line : before.split(";")) {
        prepare(line.strip(), wrong);
      }
    }
    prepared = examples.stream().allMatch(e -> LOOKS.matcher(e).matches()) ? before : "-";
    for (String example : examples) {
      type(example, wrong);
    }
    return wrong;
  }

  private void prepare(String line, List<String> wrong) throws IOException {
    if (line.equals("vm")) {
      startVm("shop");
    } else if (line.equals("vm with two disks")) {
      varve.ok("disk", "create", "main/shop-data", "64M");
      startVm("shop", "shop-data");
    } else if (line.equals("vm off")) {
      endVm();
    } else if (line.startsWith("bash ")) {
      ToolRun.of(List.of("bash", "-c", "cd '" + place + "' && " + line.substring(5))).ok();
    } else if (!line.isEmpty()) {
      type("varve " + line, wrong);
    }
  }

  /// Starts the VM shop on these disks, unless it exists.
  private void startVm(String... disks) throws IOException {
    if (vm == null) {
      Path[] files =
          Stream.of(disks)
              .map(disk -> Path.of(varve.ok("disk", "path", disk).out().strip()))
              .toArray(Path[]::new);
      vm = new TestVm("examples", files);
      varve.ok("vm", "add", "shop", vm.address());
    }
  }

  private void reset() throws IOException {
    close();
    ToolRun.of(List.of("rm", "-rf", place.toString())).ok();
    ToolRun.of(List.of("cp", "-a", kept.toString(), place.toString())).ok();
  }

  /// Types a line as a shell would, with a person there who answers yes.
  void type(String line, List<String> wrong) throws IOException {
    String typed = line.replaceFirst(" \\| .*", "").replaceFirst("\\s{2,}.*", "");
    if (typed.startsWith("varve vm add shop ")) {
      startVm("shop");
      return;
    }
    if (ELSEWHERE.matcher(typed).matches()) {
      return;
    }
    if (typed.matches("varve serve\\b.*")) {
      serve(typed.replace("'", "").split("\\s+", -1), wrong);
      return;
    }
    for (String command : typed.split(" && ")) {
      boolean person = true;
      byte[] in = "yes\n".getBytes(StandardCharsets.UTF_8);
      List<String> words = new ArrayList<>();
      Matcher matcher = WORD.matcher(PLACES.matcher(command).replaceAll(place + "/$1/"));
      while (matcher.find()) {
        words.add(matcher.group(1) != null ? matcher.group(1) : here(matcher.group(2)));
        if (words.getLast().equals("3f2a91bc")) {
          words.set(words.size() - 1, varve.ok("job", "list", "-H").out().split("\t")[0]);
        }
      }
      if (words.size() > 4 && words.get(2).equals("export")) {
        // Where the user works, and not where the tests do.
        words.set(4, place.resolve(words.get(4)).toString());
      }
      Path target = null;
      int redirect = Math.max(words.indexOf("<"), words.indexOf(">"));
      if (redirect > 0) {
        Path file = place.resolve(words.get(redirect + 1));
        if (words.get(redirect).equals("<") && !Files.exists(file)) {
          wrong.add("no " + file);
        } else if (words.get(redirect).equals("<")) {
          in = Files.readAllBytes(file);
          person = false;
        } else {
          target = file;
        }
        words = words.subList(0, redirect);
      }
      Cli.Result result =
          varve.run(
              in,
              new Terminal.Tty(person, false, true),
              words.subList(1, words.size()).toArray(String[]::new));
      if (result.code() != 0) {
        wrong.add(line + "\n    " + result.err().strip().replace("\n", "\n    "));
      }
      if (target != null) {
        Files.write(target, result.bytes());
      }
    }
  }

  /// Starts a server in the place of the last one.
  private void serve(String[] words, List<String> wrong) throws IOException {
    endServer();
    server =
        new TypedServer(varve, place.resolve("home"), Arrays.copyOfRange(words, 1, words.length));
    if (server.failure() != null) {
      wrong.add(String.join(" ", words) + "\n    " + server.failure());
    }
  }

  private void endServer() throws IOException {
    if (server != null) {
      server.close();
      server = null;
    }
  }

  /// Files without a folder lie in the folder that the user works in.
  private String here(String word) {
    int name = word.indexOf('=') + 1;
    Path file = place.resolve(word.substring(name));
    return Files.isRegularFile(file) ? word.substring(0, name) + file : word;
  }

  @Override
  public void close() throws IOException {
    endServer();
    endVm();
  }

  private void endVm() throws IOException {
    if (vm != null) {
      vm.end();
      vm = null;
    }
  }
}
