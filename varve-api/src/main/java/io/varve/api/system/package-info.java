// SPDX-License-Identifier: Apache-2.0
/// The version, health and overview of an installation.
package io.varve.api.system;
