#include "master/chunks/servers/announce.h"

#include <string>
#include <utility>

#include "common/identity/server_proof.h"
#include "common/rpc/client.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

Task<Status> AnnounceMaster(Env* env, const ClusterSecret* secret, Endpoint server, Endpoint master) {
  constexpr Nanos kTimeout = 5s;
  proto::AnnounceMasterRequest request;
  request.set_address(master.ToString());
  std::string body = request.SerializeAsString();
  Payload proof(Buffer::Copy(ServerProof(*secret, proto::ANNOUNCE_MASTER, body)));
  Channel channel(*env, std::move(server));
  PICKET_CO_TRY(co_await channel.Call(proto::ANNOUNCE_MASTER, std::move(body), std::move(proof), kTimeout));
  co_return Status();
}

}  // namespace picket
