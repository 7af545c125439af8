// SPDX-License-Identifier: MIT
//
// air carries the Ethernet frames of TAP devices over ns-3's radio models, in real time.
// It links ns-3, which is under the GPL-2.0. It must therefore remain a separate program that
// the tests build for themselves. It must never be linked into Outrider, nor its binary shipped.
//
//   air MODEL SEED NODES
//
// Node i, counted from 0, has the open TAP descriptor 3+i and the address 02:00:00:00:00:(i+1).
//
//   802.11g  ad hoc, with Minstrel's rate control
//   802.11b  ad hoc, at 1 Mb/s
//   pipe     each node sends at its own rate from its own queue, and all nodes hear it
//   fading   a pipe with the path loss and fading of the 802.11 models, but without collisions
//
// At first, frames bypass the model, as on a perfect wire. Each line on standard input is a
// command, and is answered with one line. The program ends with its input, or on a bad command.
//
//   radio                                  leave the wire
//   move NODE X Y TO_X SECONDS             go from (X, Y) to (TO_X, Y), in metres, and stop there
//   pipe BPS DELAY_MS QUEUE_BYTES SLOT_MS  for pipe and fading; a slot of 0 means no slots
//   lag                                    report in JSON how late frames were since the last report
#include <ns3/constant-velocity-mobility-model.h>
#include <ns3/double.h>
#include <ns3/map-scheduler.h>
#include <ns3/propagation-loss-model.h>
#include <ns3/queue.h>
#include <ns3/rng-seed-manager.h>
#include <ns3/simple-net-device-helper.h>
#include <ns3/simple-net-device.h>
#include <ns3/string.h>
#include <ns3/yans-wifi-channel.h>
#include <ns3/yans-wifi-helper.h>

#include <algorithm>
#include <chrono>
#include <fcntl.h>
#include <iostream>
#include <poll.h>
#include <sstream>
#include <unistd.h>

using namespace ns3;

namespace {

constexpr int firstTap = 3;
constexpr size_t maxFrameBytes = 2048;
constexpr size_t addressBytes = 6;
constexpr uint16_t etherType = 0x88b5; // for local experiments: a whole frame is the model's payload
constexpr int everybody = -1;

// With these values, the mean signal falls to the sensitivity at 215 m.
constexpr double txPowerDbm = 20;
constexpr double lossAtOneMetreDb = 40;
constexpr double lossExponent = 3;
constexpr double nakagamiM = 3;
constexpr double sensitivityDbm = -90; // of the model fading
constexpr double minPreambleDbm = -92; // of the 802.11 models
constexpr int unicastTries = 7;        // of the model fading, as in 802.11
constexpr double startGapMetres = 10;

constexpr double lateSeconds = 0.1;
constexpr int64_t minSleepNs = 500'000;    // events are run in batches, to save processor time
constexpr int64_t maxSleepNs = 10'000'000; // bounds the error in the wait of a frame that is read

// Agenda exposes the next event, so that the main loop can sleep. ns-3's real-time scheduler spins.
struct Agenda : MapScheduler {
    static inline Agenda* instance;

    Agenda() { instance = this; }

    static TypeId GetTypeId() {
        static TypeId id = TypeId("Agenda").SetParent<MapScheduler>().AddConstructor<Agenda>();
        return id;
    }
};

// Lag counts how far behind real time frames were handled.
struct Lag {
    long frames = 0;
    long late = 0; // by more than lateSeconds
    double worstSeconds = 0;

    void Count(Time lag) {
        frames++;
        if (lag.GetSeconds() > lateSeconds) late++;
        worstSeconds = std::max(worstSeconds, lag.GetSeconds());
    }

    std::string Json() const {
        std::ostringstream out;
        out << "{\"frames\":" << frames << ",\"late\":" << late << ",\"worst_s\":" << worstSeconds << "}";
        return out.str();
    }
};

NodeContainer nodes;
NetDeviceContainer radios;
std::vector<EventId> stops;       // by node: the end of its movement
Ptr<PropagationLossModel> fading; // only in the model fading
bool onWire = true;
int64_t slotNs = 0;
Lag readLag, deliveryLag;

[[noreturn]] void Fail(const std::string& why) {
    std::cerr << "air: " << why << std::endl;
    _exit(2);
}

// Wall is the real time since the first call.
Time Wall() {
    static const auto start = std::chrono::steady_clock::now();
    return NanoSeconds(std::chrono::nanoseconds(std::chrono::steady_clock::now() - start).count());
}

int Receiver(const uint8_t* frame) {
    bool multicast = frame[0] & 1;
    return multicast ? everybody : frame[addressBytes - 1] - 1;
}

int Sender(const uint8_t* frame) { return frame[2 * addressBytes - 1] - 1; }

Ptr<ConstantVelocityMobilityModel> Mobility(int node) {
    return nodes.Get(node)->GetObject<ConstantVelocityMobilityModel>();
}

void WriteTap(int node, const uint8_t* frame, size_t size) {
    bool written = write(firstTap + node, frame, size) >= 0;
    if (!written) Fail("cannot write to the TAP device of node " + std::to_string(node));
}

void Deliver(int node, Ptr<const Packet> packet) {
    uint8_t frame[maxFrameBytes];
    size_t size = packet->CopyData(frame, sizeof frame);
    deliveryLag.Count(Wall() - Simulator::Now());
    WriteTap(node, frame, size);
}

bool SurvivesFading(int from, int to, int tries) {
    for (int i = 0; i < tries; i++) {
        if (fading->CalcRxPower(txPowerDbm, Mobility(from), Mobility(to)) >= sensitivityDbm) return true;
    }
    return false;
}

// UntilSlotEnds is the time to the end of the sender's next TDMA slot, when all its frames
// arrive at once. The slots are our addition to ns-3's model.
Time UntilSlotEnds(int sender) {
    if (slotNs == 0) return Time(0);
    int64_t cycle = slotNs * nodes.GetN();
    int64_t slotEnd = slotNs * (sender + 1);
    int64_t phase = Simulator::Now().GetNanoSeconds() % cycle;
    return NanoSeconds((slotEnd + cycle - phase) % cycle);
}

bool Receive(Ptr<NetDevice> radio, Ptr<const Packet> packet, uint16_t, const Address&) {
    uint8_t header[2 * addressBytes];
    packet->CopyData(header, sizeof header);
    int from = Sender(header);
    int to = radio->GetNode()->GetId();
    int tries = Receiver(header) == everybody ? 1 : unicastTries;
    if (fading && !SurvivesFading(from, to, tries)) return true;
    Simulator::Schedule(UntilSlotEnds(from), &Deliver, to, packet);
    return true;
}

void Send(int from, int to, Ptr<Packet> packet) {
    Address address = to == everybody ? radios.Get(from)->GetBroadcast() : radios.Get(to)->GetAddress();
    radios.Get(from)->Send(packet, address, etherType);
}

void CopyOnWire(int from, int to, const uint8_t* frame, size_t size) {
    for (int node = 0; node < int(nodes.GetN()); node++) {
        bool addressed = to == everybody || to == node;
        if (addressed && node != from) WriteTap(node, frame, size);
    }
}

// ReadTap takes all frames that a node has sent. They have waited for `waited` at most.
void ReadTap(int from, Time waited) {
    uint8_t frame[maxFrameBytes];
    for (;;) {
        ssize_t size = read(firstTap + from, frame, sizeof frame);
        if (size <= 0) return;
        int to = Receiver(frame);
        if (to >= int(nodes.GetN())) continue;
        if (onWire) {
            CopyOnWire(from, to, frame, size);
            continue;
        }
        readLag.Count(waited);
        Simulator::ScheduleWithContext(from, Time(0), &Send, from, to, Create<Packet>(frame, size));
    }
}

Ptr<PropagationLossModel> PathLossWithFading() {
    auto distance = CreateObjectWithAttributes<LogDistancePropagationLossModel>(
        "Exponent", DoubleValue(lossExponent), "ReferenceLoss", DoubleValue(lossAtOneMetreDb));
    DoubleValue m(nakagamiM);
    distance->SetNext(CreateObjectWithAttributes<NakagamiPropagationLossModel>("m0", m, "m1", m, "m2", m));
    return distance;
}

NetDeviceContainer InstallAdHoc(const WifiHelper& wifi) {
    YansWifiChannelHelper delayOnly;
    delayOnly.SetPropagationDelay("ns3::ConstantSpeedPropagationDelayModel");
    Ptr<YansWifiChannel> channel = delayOnly.Create();
    channel->SetPropagationLossModel(PathLossWithFading());
    YansWifiPhyHelper phy;
    phy.SetChannel(channel);
    phy.Set("TxPowerStart", DoubleValue(txPowerDbm));
    phy.Set("TxPowerEnd", DoubleValue(txPowerDbm));
    phy.SetPreambleDetectionModel("ns3::ThresholdPreambleDetectionModel", "MinimumRssi", DoubleValue(minPreambleDbm));
    WifiMacHelper mac;
    mac.SetType("ns3::AdhocWifiMac");
    return wifi.Install(phy, mac, nodes);
}

NetDeviceContainer InstallRadios(const std::string& model) {
    if (model == "fading") fading = PathLossWithFading();
    if (model == "fading" || model == "pipe") return SimpleNetDeviceHelper().Install(nodes);
    WifiHelper wifi;
    if (model == "802.11g") {
        wifi.SetStandard(WIFI_STANDARD_80211g);
        wifi.SetRemoteStationManager("ns3::MinstrelWifiManager");
    } else if (model == "802.11b") {
        StringValue rate("DsssRate1Mbps");
        wifi.SetStandard(WIFI_STANDARD_80211b);
        wifi.SetRemoteStationManager("ns3::ConstantRateWifiManager", "DataMode", rate, "ControlMode", rate);
    } else {
        Fail("unknown model " + model);
    }
    return InstallAdHoc(wifi);
}

void Stand(int node, Vector at) {
    Mobility(node)->SetPosition(at);
    Mobility(node)->SetVelocity({0, 0, 0});
}

void Move(std::istream& arguments) {
    unsigned node;
    double x, y, toX, seconds;
    arguments >> node >> x >> y >> toX >> seconds;
    if (!arguments || node >= nodes.GetN()) Fail("want move NODE X Y TO_X SECONDS");
    stops[node].Cancel();
    Stand(node, {x, y, 0});
    if (seconds <= 0) return;
    Mobility(node)->SetVelocity({(toX - x) / seconds, 0, 0});
    stops[node] = Simulator::Schedule(Seconds(seconds), &Stand, int(node), Vector(toX, y, 0));
}

void SetPipe(std::istream& arguments) {
    uint32_t bps, delayMs, queueBytes, slotMs;
    arguments >> bps >> delayMs >> queueBytes >> slotMs;
    if (!arguments) Fail("want pipe BPS DELAY_MS QUEUE_BYTES SLOT_MS");
    for (unsigned i = 0; i < radios.GetN(); i++) {
        auto radio = DynamicCast<SimpleNetDevice>(radios.Get(i));
        if (!radio) Fail("this model has no pipe");
        radio->SetAttribute("DataRate", DataRateValue(DataRate(bps)));
        radio->GetChannel()->SetAttribute("Delay", TimeValue(MilliSeconds(delayMs)));
        radio->GetQueue()->SetMaxSize(QueueSize(BYTES, queueBytes));
    }
    slotNs = MilliSeconds(slotMs).GetNanoSeconds();
}

std::string TakeLag() {
    std::string report = "{\"read\":" + readLag.Json() + ",\"delivered\":" + deliveryLag.Json() + "}";
    readLag = {};
    deliveryLag = {};
    return report;
}

// Obey carries out a command and returns its answer.
std::string Obey(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    words >> verb;
    if (verb == "lag") return TakeLag();
    if (verb == "radio") {
        onWire = false;
    } else if (verb == "move") {
        Move(words);
    } else if (verb == "pipe") {
        SetPipe(words);
    } else {
        Fail("unknown command " + line);
    }
    return "ok";
}

// AwaitInputOrEvent sleeps until an input is readable or the simulator's next event is due.
void AwaitInputOrEvent(std::vector<pollfd>& inputs) {
    int64_t sleepNs = maxSleepNs;
    if (!Agenda::instance->IsEmpty()) {
        Time next = TimeStep(Agenda::instance->PeekNext().key.m_ts);
        sleepNs = std::clamp((next - Wall()).GetNanoSeconds(), minSleepNs, maxSleepNs);
    }
    timespec timeout{0, long(sleepNs)};
    ppoll(inputs.data(), inputs.size(), &timeout, nullptr);
}

[[noreturn]] void Run() {
    std::vector<pollfd> inputs{{STDIN_FILENO, POLLIN, 0}};
    for (int node = 0; node < int(nodes.GetN()); node++) inputs.push_back({firstTap + node, POLLIN, 0});
    Time lastRead = Wall();
    for (;;) {
        AwaitInputOrEvent(inputs);
        Simulator::Stop(Wall() - Simulator::Now());
        Simulator::Run();
        Time now = Wall();
        for (int node = 0; node < int(nodes.GetN()); node++) ReadTap(node, now - lastRead);
        lastRead = now;
        if (inputs[0].revents == 0) continue;
        std::string line;
        std::getline(std::cin, line);
        if (!std::cin) _exit(0);
        std::cout << Obey(line) << std::endl;
    }
}

} // namespace

int main(int argc, char** argv) {
    if (argc != 4) Fail("want air MODEL SEED NODES");
    RngSeedManager::SetRun(std::stoull(argv[2]));
    Simulator::SetScheduler(ObjectFactory(Agenda::GetTypeId().GetName()));
    nodes.Create(std::stoi(argv[3]));
    stops.resize(nodes.GetN());
    for (int node = 0; node < int(nodes.GetN()); node++) {
        bool open = fcntl(firstTap + node, F_SETFL, O_NONBLOCK) == 0;
        if (!open) Fail("no TAP descriptor for node " + std::to_string(node));
        nodes.Get(node)->AggregateObject(CreateObject<ConstantVelocityMobilityModel>());
        Stand(node, {node * startGapMetres, 0, 0});
    }
    radios = InstallRadios(argv[1]);
    for (unsigned i = 0; i < radios.GetN(); i++) radios.Get(i)->SetReceiveCallback(MakeCallback(&Receive));
    Run();
}
