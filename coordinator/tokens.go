package coordinator

import (
	"context"

	gridv1 "idlegrid/proto/grid/v1"
)

// tokens answers the token commands on this machine.
type tokens struct {
	gridv1.UnimplementedTokensServer
	coordinator *Coordinator
}

// Register adds a new token to the list.
func (s *tokens) Register(ctx context.Context, req *gridv1.TokenRequest) (*gridv1.TokenState, error) {
	if err := s.coordinator.node.AllowSelf(ctx, gridv1.Tokens_Register_FullMethodName); err != nil {
		return nil, err
	}
	address, err := optionalAddress(req.GetMail())
	if err != nil {
		return nil, err
	}
	return s.coordinator.admit.RegisterToken(req.GetToken(), address)
}

// List returns the tokens that have not expired.
func (s *tokens) List(ctx context.Context, _ *gridv1.TokenListRequest) (*gridv1.TokenListReply, error) {
	if err := s.coordinator.node.AllowSelf(ctx, gridv1.Tokens_List_FullMethodName); err != nil {
		return nil, err
	}
	list, err := s.coordinator.admit.Tokens()
	return &gridv1.TokenListReply{Tokens: list}, err
}

// Revoke makes a token unusable.
func (s *tokens) Revoke(ctx context.Context, req *gridv1.TokenRequest) (*gridv1.TokenState, error) {
	if err := s.coordinator.node.AllowSelf(ctx, gridv1.Tokens_Revoke_FullMethodName); err != nil {
		return nil, err
	}
	state, err := s.coordinator.admit.RevokeToken(req.GetToken())
	if err == nil {
		s.coordinator.restores.Record(ctx)
		s.coordinator.log.Warn("revoked a token", "token", state.GetId(), "used", len(state.GetKeys()))
	}
	return state, err
}
