// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.io.IOException;
import java.nio.channels.SelectableChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.ManagedSelector;
import org.eclipse.jetty.io.SelectorManager;
import org.eclipse.jetty.io.SocketChannelEndPoint;
import org.eclipse.jetty.server.AbstractConnector;
import org.eclipse.jetty.server.ConnectionFactory;
import org.eclipse.jetty.server.Server;

/// Connects Jetty to a [ListeningSocket]. Jetty's own connectors cannot adopt a bound Unix socket.
final class SocketConnector extends AbstractConnector {
  private final ListeningSocket socket;
  private final OpenConnections connections;
  private final SelectorManager selectors = new Selectors();

  SocketConnector(
      Server server,
      ListeningSocket socket,
      OpenConnections connections,
      ConnectionFactory... protocols) {
    super(server, null, null, null, 1, protocols);
    this.socket = socket;
    this.connections = connections;
    addBean(selectors, true);
  }

  @Override
  protected void accept(int acceptor) throws IOException {
    selectors.accept(socket.accept());
  }

  @Override
  protected boolean handleAcceptFailure(Throwable failure) {
    return socket.isOpen() && super.handleAcceptFailure(failure);
  }

  @Override
  public Object getTransport() {
    return socket;
  }

  private final class Selectors extends SelectorManager {
    Selectors() {
      super(SocketConnector.this.getExecutor(), SocketConnector.this.getScheduler(), 1);
    }

    @Override
    protected EndPoint newEndPoint(
        SelectableChannel channel, ManagedSelector selector, SelectionKey key) {
      EndPoint endPoint =
          new SocketChannelEndPoint((SocketChannel) channel, selector, key, getScheduler());
      endPoint.setIdleTimeout(getIdleTimeout());
      return endPoint;
    }

    @Override
    public Connection newConnection(SelectableChannel channel, EndPoint endPoint, Object unused) {
      return getDefaultConnectionFactory().newConnection(SocketConnector.this, endPoint);
    }

    @Override
    protected void endPointOpened(EndPoint endPoint) {
      onEndPointOpened(endPoint);
      connections.opened(endPoint);
    }

    @Override
    protected void endPointClosed(EndPoint endPoint) {
      connections.closed(endPoint);
      onEndPointClosed(endPoint);
    }
  }
}
