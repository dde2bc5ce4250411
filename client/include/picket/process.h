// For a program that may exit while its threads still use clients, as an interpreter with daemon threads does.
#pragma once

namespace picket::client {

// Registers an exit handler that stops every client, as Client::Stop does, and refuses new ones. It runs before
// OpenSSL's handler and the destructors of all static objects that exist now, which therefore cannot use a client.
// It closes no file. Call it before the first Connect.
void StopClientsAtExit();

}  // namespace picket::client
