// SPDX-License-Identifier: Apache-2.0
package io.varve.img.parity;

import io.varve.img.Console;
import io.varve.img.QemuImg;
import io.varve.img.program.QemuIo;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// The program that runs a step: the real tool as a process, or ours inside this one.
enum Side {
  REAL {
    @Override
    Outcome run(Script.Step step, Path folder) throws IOException {
      List<String> words = new ArrayList<>(step.words());
      if (step.compared() == Script.Compared.ONE_STREAM) {
        words.addAll(0, List.of("sh", "-c", "exec \"$@\" 2>&1", "sh"));
      }
      ToolRun run = ToolRun.of(words, folder, step.input());
      return new Outcome(run.exit(), run.out(), run.err());
    }
  },
  OURS {
    @Override
    Outcome run(Script.Step step, Path folder) throws IOException {
      ByteArrayOutputStream out = new ByteArrayOutputStream();
      boolean one = step.compared() == Script.Compared.ONE_STREAM;
      ByteArrayOutputStream err = one ? out : new ByteArrayOutputStream();
      String program = step.words().getFirst();
      byte[] input = step.input().getBytes(StandardCharsets.UTF_8);
      Console console = new Console(program, folder, new ByteArrayInputStream(input), out, err);
      String[] arguments = step.words().subList(1, step.words().size()).toArray(new String[0]);
      int exit =
          program.equals("qemu-io")
              ? QemuIo.run(console, arguments)
              : QemuImg.run(console, arguments);
      return new Outcome(
          exit,
          out.toString(StandardCharsets.UTF_8),
          one ? "" : err.toString(StandardCharsets.UTF_8));
    }
  };

  abstract Outcome run(Script.Step step, Path folder) throws IOException;
}
