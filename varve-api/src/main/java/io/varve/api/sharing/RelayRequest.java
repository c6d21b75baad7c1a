// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("A command's request for another host, which its own server passes on.")
public record RelayRequest(
    @Doc("The other host's name.") String host,
    @Doc("The operation's id.") String operation,
    @Doc("The request, as JSON.") String request,
    @Doc("The user who runs the command.") String user,
    @Doc("The request's id.") String id) {}
