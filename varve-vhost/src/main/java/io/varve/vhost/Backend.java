// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.EventFd;
import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.UnixSocket;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// The state of one connection, and the messages that change it. One thread uses it.
///
/// A queue's thread sees only immutable settings. A message that changes one stops the queues that
/// it concerns, which completes their requests, and [#startQueues] starts them again afterwards.
final class Backend implements AutoCloseable {
  private static final int CONFIG_CHANGE_MESSAGE = 2;
  private static final int CONFIG_HEADER_BYTES = 12;
  private static final int QUEUE_INDEX_MASK = 0xff;
  private static final int NO_DESCRIPTOR = 0x100;

  private final Session session;
  private final MessageChannel channel;
  private final Map<Integer, Virtqueue> queues = new TreeMap<>();
  private Features features = new Features(0);
  private GuestMemory memory = GuestMemory.NONE;
  private @Nullable DirtyLog dirtyLog;
  private @Nullable InflightArea inflight;
  private @Nullable UnixSocket backChannel;
  private boolean sharingChecked;

  /// The size that the front end last read while a queue was running, or -1.
  private long announcedSize = -1;

  Backend(Session session, MessageChannel channel) {
    this.session = session;
    this.channel = channel;
  }

  void handle(Message message) throws IOException {
    switch (message.type()) {
      case GET_FEATURES -> reply(message, Features.offered(session.device().readOnly()));
      case GET_PROTOCOL_FEATURES -> reply(message, Features.OFFERED_PROTOCOL);
      case GET_QUEUE_NUM -> reply(message, BlockConfig.MAX_QUEUES);
      case GET_CONFIG -> getConfig(message);
      case GET_VRING_BASE -> getBase(message);
      case GET_INFLIGHT_FD -> createInflightArea(message);
      case SET_LOG_BASE -> setLog(message);
      // No field is writable, but a guest can try.
      case SET_CONFIG -> acknowledge(message, false);
      default -> {
        apply(message);
        startQueues();
        acknowledge(message, true);
      }
    }
  }

  private void reply(Message message, long value) throws IOException {
    channel.reply(message, MessageChannel.allocate(Long.BYTES).putLong(value));
  }

  private void acknowledge(Message message, boolean success) throws IOException {
    if (message.needsReply()) {
      reply(message, success ? 0 : 1);
    }
  }

  private void apply(Message message) throws IOException {
    ByteBuffer payload = message.payload();
    switch (message.type()) {
      case SET_FEATURES -> {
        pauseQueues();
        features = Features.accept(payload.getLong(0));
      }
      case SET_MEM_TABLE -> setMemory(message);
      case SET_INFLIGHT_FD -> setInflightArea(message);
      case SET_BACKEND_REQ_FD -> setBackChannel(UnixSocket.adopt(message.descriptor()));
      case SET_VRING_NUM -> queue(message).setSize(payload.getInt(4));
      case SET_VRING_ADDR -> queue(message).setAddresses(RingAddresses.parse(payload));
      case SET_VRING_BASE -> queue(message).setBase(payload.getInt(4));
      case SET_VRING_ENABLE -> queue(message).setEnabled(payload.getInt(4) != 0);
      case SET_VRING_KICK -> eventQueue(message).setKick(EventFd.adopt(message.descriptor()));
      case SET_VRING_CALL -> eventQueue(message).setCall(optionalEvent(message));
      case SET_VRING_ERR -> eventQueue(message).setError(optionalEvent(message));
      case RESET_OWNER -> queues.values().forEach(queue -> queue.setEnabled(false));
      case SET_OWNER, SET_PROTOCOL_FEATURES, SET_LOG_FD -> {}
      default -> throw new IllegalStateException(message.type() + " has a reply");
    }
  }

  private Virtqueue queue(Message message) throws ProtocolException {
    int index = message.payload().getInt(0);
    if (index < 0 || index >= BlockConfig.MAX_QUEUES) {
      throw message.invalid("there is no queue " + Integer.toUnsignedString(index));
    }
    return queue(index);
  }

  private Virtqueue eventQueue(Message message) {
    return queue(message.payload().getInt(0) & QUEUE_INDEX_MASK);
  }

  private Virtqueue queue(int index) {
    return queues.computeIfAbsent(index, _ -> new Virtqueue(index, session));
  }

  private static @Nullable EventFd optionalEvent(Message message) throws IOException {
    boolean absent = (message.payload().getInt(0) & NO_DESCRIPTOR) != 0;
    return absent ? null : EventFd.adopt(message.descriptor());
  }

  private void pauseQueues() {
    queues.values().forEach(Virtqueue::pause);
  }

  private boolean isRunning() {
    return queues.values().stream().anyMatch(Virtqueue::isRunning);
  }

  private void startQueues() throws IOException {
    if (features.logsWrites() && dirtyLog == null) {
      // After a reconnect during a migration, QEMU sends the log after the rings.
      return;
    }
    boolean wasRunning = isRunning();
    Virtqueue.Shared shared =
        new Virtqueue.Shared(features, memory, features.logsWrites() ? dirtyLog : null, inflight);
    for (Virtqueue queue : queues.values()) {
      queue.startIfReady(shared);
    }
    if (!wasRunning) {
      announceSize();
    }
  }

  private void getBase(Message message) throws IOException {
    int base = queue(message).stop();
    ByteBuffer state = MessageChannel.allocate(2 * Integer.BYTES);
    channel.reply(message, state.putInt(message.payload().getInt(0)).putInt(base));
  }

  private void setMemory(Message message) throws IOException {
    pauseQueues();
    memory.close();
    memory = GuestMemory.NONE;
    memory = GuestMemory.map(message);
    if (!sharingChecked) {
      sharingChecked = true;
      if (PrivateMappings.contain(session.connection().process(), memory.frontEndAddresses())) {
        session.log().accept("the guest will hang: its memory is not shared. " + GuestMemory.HINT);
      }
    }
  }

  private void setLog(Message message) throws IOException {
    pauseQueues();
    if (dirtyLog != null) {
      dirtyLog.close();
      dirtyLog = null;
    }
    if (message.payload().getLong(0) != 0) {
      dirtyLog = DirtyLog.map(message);
    }
    startQueues();
    // QEMU accepts any payload, and Cloud Hypervisor expects that of the request.
    channel.reply(message, message.payload());
  }

  private void createInflightArea(Message message) throws IOException {
    long size = InflightArea.size(message);
    try (MemoryFile file = MemoryFile.create("vhost-inflight", size)) {
      file.seal();
      channel.reply(message, message.payload().putLong(0, size).putLong(Long.BYTES, 0), file);
    }
  }

  private void setInflightArea(Message message) throws IOException {
    pauseQueues();
    if (inflight != null) {
      inflight.close();
      inflight = null;
    }
    inflight = InflightArea.map(message);
  }

  private void getConfig(Message message) throws IOException {
    ByteBuffer payload = message.payload();
    // Older versions of Cloud Hypervisor add the space's offset in the MMIO transport, 0x100.
    int offset = payload.getInt(0) & ~BlockConfig.BYTES;
    int length = payload.getInt(4);
    if (offset < 0
        || length != payload.limit() - CONFIG_HEADER_BYTES
        || length > BlockConfig.BYTES - offset) {
      throw message.invalid("the range is outside the configuration space");
    }
    long size = session.device().size();
    if (isRunning()) {
      announcedSize = size;
    }
    channel.reply(message, payload.put(CONFIG_HEADER_BYTES, BlockConfig.of(size), offset, length));
  }

  private void setBackChannel(@Nullable UnixSocket next) {
    if (backChannel != null) {
      backChannel.close();
    }
    backChannel = next;
  }

  /// Asks the front end to read the size, unless the guest is known to have it. QEMU drops this
  /// request while the VM is paused and does not read the size on a reconnect, so it is repeated
  /// whenever the queues start.
  void announceSize() {
    UnixSocket socket = backChannel;
    if (socket == null || !isRunning() || announcedSize == session.device().size()) {
      return;
    }
    try {
      ByteBuffer request =
          MessageChannel.frame(CONFIG_CHANGE_MESSAGE, 0, MessageChannel.allocate(0));
      if (!socket.send(request, List.of())) {
        setBackChannel(null);
      }
    } catch (IOException e) {
      session.log().accept("cannot report the disk's size: " + e.getMessage());
    }
  }

  @Override
  public void close() {
    session.connection().disconnect();
    queues.values().forEach(Virtqueue::close);
    setBackChannel(null);
    memory.close();
    if (dirtyLog != null) {
      dirtyLog.close();
    }
    if (inflight != null) {
      inflight.close();
    }
  }
}
