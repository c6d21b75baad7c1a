// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.nio.charset.StandardCharsets;

/// A QMP monitor that another program owns, such as libvirt.
public record SharedMonitor(Channel channel) {

  /// Sends a command, and returns the reply.
  public interface Channel {
    String send(String command) throws VmException;
  }

  /// Names the file descriptor that the channel passes along. QEMU keeps it open, and closes an
  /// earlier one of that name.
  public void keepDescriptor(String name) throws VmException {
    run("getfd", "fdname", name);
  }

  public void closeDescriptor(String name) throws VmException {
    run("closefd", "fdname", name);
  }

  Answer run(String command, Object... arguments) throws VmException {
    byte[] request =
        Json.line(Json.object("execute", command, "arguments", Json.object(arguments)));
    byte[] reply =
        channel
            .send(new String(request, StandardCharsets.UTF_8).strip())
            .getBytes(StandardCharsets.UTF_8);
    Answer answer = Answer.parse(reply, 0, reply.length);
    if (answer.has("error")) {
      throw new VmException(
          "QEMU refused %s: %s".formatted(command, answer.part("error").text("desc")), "");
    }
    return answer;
  }
}
